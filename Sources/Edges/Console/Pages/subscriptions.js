// The client metrics subscriptions, which select the clients that push metrics.

import { button } from './changes.js';
import { h } from './dom.js';
import { actionColumn, numberColumn, table } from './table.js';
import { duration, few } from './text.js';

export const subscriptionList = (rows, { choices, writes, live }) => [
  table({
    noun: 'subscription', rows, choices, key: (row) => row.name,
    empty: [
      'Nothing is collected until a subscription exists.',
      !writes && [' Create one with ', h('code', null, 'apus telemetry subscribe'), '.'],
    ],
    columns: [
      { title: 'Name', value: (row) => row.name },
      numberColumn('Interval', (row) => row.intervalMs, duration),
      { title: 'Clients', value: (row) => row.match.join(', ') || 'all' },
      { title: 'Metrics', isMinor: true, value: (row) => row.metrics.join(' '), cell: (row) => few(row.metrics, String, 1) },
      ...actionColumn(writes, (row) => [
        button(live, { ...form(row, true), name: 'Change the subscription', short: 'Edit', subject: row.name }),
        button(live, {
          name: 'Delete the subscription', short: 'Delete', subject: row.name, action: 'subscriptions/delete', isDangerous: true,
          body: () => ({ name: row.name }),
        }),
      ]),
    ],
  }),
  writes && h('div', { class: 'choices', key: 'create' },
    button(live, { ...form({ name: rows.length === 0 ? 'default' : '' }, false), name: 'Create a subscription' })),
];

const form = ({ name, intervalMs, match = [], metrics = [] }, exists) => ({
  action: 'subscriptions',
  fields: [
    { name: 'name', label: 'Name', value: name, readonly: exists },
    { name: 'intervalMs', label: 'Push interval in ms', type: 'number', min: 100, max: 3_600_000, value: String(intervalMs ?? 30_000) },
    {
      name: 'match', label: 'Clients', value: match.join(','), required: false, placeholder: 'all',
      hint: 'Patterns separated by commas, such as client_id=billing-.*',
    },
    {
      name: 'metrics', label: 'Metrics', value: metrics.join(','), required: false, placeholder: 'latency and errors',
      hint: 'Name prefixes separated by commas, or * for all.',
    },
  ],
});
