// The latency and errors that applications measure themselves and push to the brokers (KIP-714).

import { choose } from './address.js';
import { h } from './dom.js';
import { part, partSource } from './parts.js';
import { subscriptionList } from './subscriptions.js';
import { numberColumn, table } from './table.js';
import { count, duration, milliseconds, sentence } from './text.js';

export default {
  title: () => 'Clients',
  search: 'Search clients',
  sources: () => ({ clients: partSource('clients', 3000), subscriptions: partSource('subscriptions', 10_000) }),
  view: (_, context) => [
    part(context.live, 'clients', 'Applications', ({ rows }) => applications(rows, context.choices)),
    part(context.live, 'subscriptions', 'Subscriptions', (rows) => subscriptionList(rows, context)),
  ],
};

const latency = ({ avg, max }) => [
  avg === undefined ? '–' : milliseconds(avg), max !== undefined && h('small', { class: 'aside' }, ` max ${milliseconds(max)}`),
];

function latencyColumn(title, ...operations) {
  const stats = (client) => operations.map((operation) => client.latencyMs[operation]).find(Boolean) ?? {};
  return { title, isNumber: true, value: (client) => stats(client).avg, cell: (client) => latency(stats(client)) };
}

/** A count that the client does not report is unknown, not 0. */
function eventColumn(title, names, isError = false) {
  const value = ({ events }) => (names.some((name) => name in events) ? names.reduce((sum, name) => sum + (events[name] ?? 0), 0) : null);
  const cell = (client) => (value(client) === null
    ? h('span', { class: 'aside' }, 'unknown') : h('span', { class: isError && value(client) > 0 && 'bad' }, count(value(client))));
  return { title, isNumber: true, isMinor: !isError, value, cell };
}

function applications(rows, choices) {
  const name = (client) => client.clientId || '(no client ID)';
  const isOpen = (client) => choices.open === name(client);
  const opener = (client) => h('button', {
    class: 'opener', 'aria-expanded': String(isOpen(client)), onclick: () => choose({ open: isOpen(client) ? null : name(client) }),
  }, name(client));
  return [
    table({
      noun: 'application', rows, choices, key: (client) => client.clientId, detail: (client) => isOpen(client) && detail(client),
      empty: 'No client has pushed metrics to an Apus broker. Recent Java and librdkafka clients do so once a subscription matches them.',
      columns: [
        { title: 'Client ID', value: (client) => [name(client), ...client.software, ...client.hosts].join(' '), cell: opener },
        { title: 'Instances', isNumber: true, isMinor: true, value: (client) => client.instances },
        latencyColumn('Produce', 'produce'),
        latencyColumn('Fetch', 'fetch', 'share_fetch'),
        { ...latencyColumn('Commit', 'commit'), isMinor: true },
        eventColumn('Errors', ['record_error', 'failed_authentication'], true),
        eventColumn('Retries', ['record_retry']),
        eventColumn('Connects', ['connection']),
        { ...numberColumn('Last push', (client) => client.ageMs, (age) => `${duration(age)} ago`), isMinor: true },
      ],
    }),
    rows.length > 0 && h('p', { class: 'aside' },
      'Latencies are averages, and a fetch includes the wait for records. librdkafka reports no errors: watch its connects instead.'),
  ];
}

function detail({ software, hosts, latencyMs, events }) {
  const line = (name, value) => h('div', null, h('dt', null, sentence(name.replaceAll('_', ' '))), h('dd', null, value));
  return h('dl', { class: 'record' },
    line('software', software.join(', ')),
    line('hosts', hosts.join(', ')),
    Object.entries(latencyMs).map(([operation, stats]) => line(`${operation} time`, latency(stats))),
    Object.entries(events).map(([event, total]) => line(event, count(total))));
}
