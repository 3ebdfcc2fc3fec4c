// What is wrong, what happened, and how each node is.

import { activity, activitySource } from './activity.js';
import { place } from './address.js';
import { h } from './dom.js';
import { map } from './map.js';
import { isShort, legend } from './replicas.js';
import { some, stories, storyList } from './stories.js';
import { ago, count, counted, duration, sentence, size } from './text.js';

const LOOKED_AT = 500;

/**
 * Which partitions a reason of the cluster's is about, by its words. Who is below `min.insync.replicas` is not known here, but is among
 * those with the fewest in sync.
 */
const concerned = [
  [/without a leader/, 'leaderless', (partition) => partition.leader === null],
  [/under-replicated/, 'short', isShort],
  [/below min\.insync\./, 'short', null],
];

/** Stands for the events if the user may not read the metadata log. */
const DENIED = [];

export default {
  title: (parts, { status }, isLost) => (status ? `The cluster ${isLost ? 'was' : 'is'} ${status.health}` : 'Overview'),
  sources: () => ({
    status: { path: '/api/status', ifDenied: null },
    leaders: { path: '/api/leaders', news: true },
    events: { path: `/api/events?limit=${LOOKED_AT}&only=elections`, news: true, ifDenied: DENIED },
    ...activitySource(),
  }),
  view({ status, leaders, events }, { choices, live }) {
    if (!status) {
      return h('p', null, 'The overview needs DESCRIBE on the cluster. You can still open your ',
        h('a', { href: place('topics') }, 'topics'), ' and ', h('a', { href: place('groups') }, 'groups'), '.');
    }
    const last = stories(events).filter((story) => story.isElection).slice(0, 4);
    return [
      h('div', { class: 'columns' },
        h('section', { 'aria-label': 'State' },
          status.reasons.length > 0
            ? h('ul', { class: 'findings' }, findings(status, leaders, events))
            : h('p', null, 'Every partition has a leader, and all its replicas are in sync.'),
          diagnoses('Causes', status.causes),
          diagnoses('Warnings', status.warnings),
          status.partitions && counts(status.partitions),
          sentences('Racks', status.racks?.map(({ summary }) => sentence(summary))),
          sentences('Self-repair', status.selfRepair?.moves.slice(0, 10).map((move) => `${move.topic}-${move.partition}: ${move.cause}`)),
          status.tiering && tiering(status.tiering)),
        h('section', { 'aria-labelledby': 'last' },
          h('h2', { id: 'last' }, 'Last elections'),
          last.length > 0
            ? storyList(last, { choices, isCut: events.length === LOOKED_AT })
            : h('p', { class: 'empty' },
              events === DENIED ? 'Your ACLs do not allow this, or the brokers are not Apus.' : 'No recent elections in the metadata log.'),
          h('p', null, h('a', { href: place('events') }, 'All events')))),
      h('section', { 'aria-labelledby': 'nodes' },
        h('h2', { id: 'nodes' }, 'Nodes'),
        h('div', { class: 'nodes' }, nodes(status).map((node) => card(node, status, leaders))),
        legend),
      activity(live),
    ];
  },
};

/** The cluster's own reasons, with the way to the partitions concerned. First the brokers that failed: the rest mostly follows from it. */
function findings({ reasons, repairs = [], stale }, leaders, events) {
  const isCause = (reason) => reason.startsWith('fenced: ');
  return reasons.toSorted((a, b) => (stale ? 0 : isCause(b) - isCause(a))).map((reason) => {
    const fencings = isCause(reason) ? reason.match(/\d+/g).map((broker) => fencing(Number(broker), events)).filter(Boolean) : [];
    const [, show, isMeant] = concerned.find(([pattern]) => pattern.test(reason)) ?? [];
    const link = (text) => h('a', { href: place('partitions', { show }) }, text);
    return h('li', null,
      // The event says why.
      fencings.map((event) => h('p', null, h('strong', null, sentence(event.text)), ` ${ago(event.time)}`)),
      fencings.length === 0 && h('p', null, h('strong', null, sentence(reason))),
      repairs.filter(({ problem }) => problem === reason).map(({ command }) => h('p', null, 'Fix: ', h('code', null, command))),
      show && h('p', null, isMeant ? some(leaders.filter(isMeant), link) : link('Partitions with the smallest ISR')));
  });
}

/** Causes or warnings, each with what to do about it. */
const diagnoses = (title, list = []) => list.length > 0 && [
  h('h2', null, title),
  h('ul', { class: 'diagnoses', 'aria-label': title }, list.map(({ problem, advice, command }) => h('li', null,
    h('p', null, h('strong', null, sentence(problem))),
    advice && h('p', null, sentence(advice).split('`').map((part, index) => (index % 2 ? h('code', null, part) : part))),
    command && h('p', null, 'Fix: ', h('code', null, command))))),
];

const sentences = (title, lines = []) => lines.length > 0 && [h('h2', null, title), lines.map((line) => h('p', null, line))];

function pending(records) {
  if (records === null) return 'The upload lag is not known for all partitions.';
  return records > 0 ? `${counted(records, 'record')} not uploaded yet, none overdue.` : 'No upload lag.';
}

const tiering = ({ urls, lagBytes, lagMs, laggingPartitions, pendingRecords }) => [
  h('h2', null, 'Tiered storage'),
  urls.map((url) => h('p', null, h('code', null, url))),
  h('p', null, lagBytes > 0
    ? `Upload lag: ${size(lagBytes)} for ${duration(lagMs)}, in ${counted(laggingPartitions, 'partition')}.` : pending(pendingRecords)),
];

const fencing = (broker, events) => events.find(({ event, node, change }) => event === 'broker' && node === broker && change === 'fenced');

const counts = (partitions) => h('dl', { class: 'counts' }, [
  ['partitions', 'total', {}],
  ['without a leader', 'offline', { show: 'leaderless' }],
  ['under-replicated', 'underReplicated', { show: 'short' }],
  ['below min.insync.replicas', 'underMinIsr', { show: 'short' }],
  ['not led by the preferred leader', 'notPreferred', { show: 'moved' }],
  ['being reassigned', 'reassigning', {}, 'moves'],
].map(([name, member, choices, page = 'partitions']) => h('div', null,
  h('dt', null, name),
  h('dd', null, partitions[member] > 0 ? h('a', { href: place(page, choices) }, count(partitions[member])) : '0'))));

/** Brokers and controllers: a node may be one of them or both. */
function nodes({ brokers = [], quorum }) {
  const voters = quorum?.voters ?? [];
  const ids = new Set([...brokers, ...voters].map((each) => each.id));
  return [...ids].sort((a, b) => a - b).map((id) => ({
    id, broker: brokers.find((each) => each.id === id), voter: voters.find((each) => each.id === id),
  }));
}

function card({ id, broker, voter }, { quorum, brokers }, leaders) {
  const state = broker && standing(broker, quorum);
  const isTroubled = state && state.split(', ').some((word) => !['alive', 'maintenance', 'decommissioning', 'cordoned'].includes(word));
  return h('article', { key: id, class: isTroubled ? 'troubled' : null, 'aria-label': `node ${id}` },
    h('h3', null, broker ? h('a', { href: place('brokers', id) }, `Node ${id}`) : `Node ${id}`,
      state && h('span', { class: 'state' }, state)),
    h('dl', null,
      h('dt', null, 'Controller'), h('dd', null, raft(voter, quorum)),
      broker && [
        h('dt', null, 'Leads'),
        h('dd', null,
          h('a', { href: place('partitions', { leader: id }) }, count(broker.leaders)), ` of ${counted(broker.replicas, 'partition')}`),
        h('dt', null, 'Address'), h('dd', null, broker.address, broker.rack && `, rack ${broker.rack}`),
        broker.load && loadRows(broker.load, brokers),
      ]),
    broker && map(leaders, id));
}

const traffic = (load) => (load?.bytesInPerSecond ?? 0) + (load?.bytesOutPerSecond ?? 0);
const measured = (value, format) => (value === null ? '–' : format(value));
const latency = (micros) => measured(micros, () => `${(micros / 1000).toFixed(1)} ms`);

/** The bar shows the broker's share of the cluster's client traffic. */
function loadRows(load, brokers) {
  const share = Math.round(100 * traffic(load) / Math.max(1, brokers.reduce((sum, each) => sum + traffic(each.load), 0)));
  return [
    ['Traffic', `${measured(load.bytesInPerSecond, size)}/s in, ${measured(load.bytesOutPerSecond, size)}/s out`],
    ['Share', [h('progress', { max: 100, value: String(share), 'aria-label': 'Share of the cluster\'s traffic' }), ` ${share}%`]],
    ['Requests', `${measured(load.requestsPerSecond, count)}/s, latency ${latency(load.requestMicros)}`],
    ['Disk sync', latency(load.syncMicros)],
    ['Replication', latency(load.replicationMicros)],
  ].map(([name, value]) => [h('dt', null, name), h('dd', null, value)]);
}

function standing(broker, quorum) {
  if (broker.state === 'unreachable' || (!quorum && broker.reachable === false)) return 'unreachable';
  // Without a controller nobody notices who fails.
  if ((quorum?.leader ?? null) === null) return 'unknown';
  const fault = broker.fenced ? 'fenced' : broker.inControlledShutdown ? 'shutting down'
    : broker.unreachableFrom?.length ? 'unreachable' : broker.demotion && 'demoted';
  return [fault, ...['maintenance', 'decommissioning', 'cordoned'].filter((mode) => broker[mode])].filter(Boolean).join(', ') || 'alive';
}

/** What a node is in the quorum, and whether it keeps up. */
function raft(voter, quorum) {
  if (!quorum) return 'quorum unreachable';
  if (!voter) return 'no';
  if (voter.id === quorum.leader) return h('strong', null, `active, epoch ${quorum.epoch}`);
  if (voter.sinceCaughtUpMs === null) return 'voter, not caught up in this epoch';
  if (voter.sinceCaughtUpMs < 2000) return 'voter, up to date';
  return `voter, ${count(voter.lag ?? 0)} records behind for ${duration(voter.sinceCaughtUpMs)}`;
}
