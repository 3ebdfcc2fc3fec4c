// The reassignments and decommissions in progress.

import { brokerTabs } from './brokers.js';
import { h } from './dom.js';
import { partitionLink } from './stories.js';
import { numberColumn, table } from './table.js';
import { count, counted, percentBar, size } from './text.js';

const without = (replicas, others) => replicas.filter((broker) => !others.includes(broker)).join(', ');

const columns = [
  { title: 'Partition', value: (move) => `${move.topic}-${move.partition}`, cell: partitionLink },
  { title: 'From', value: (move) => without(move.replicas, move.adding) },
  { title: 'To', value: (move) => without(move.replicas, move.removing) },
  { ...numberColumn('Copied', (move) => move.copiedBytes, size), isMinor: true },
  numberColumn('Total', (move) => move.totalBytes, size),
  numberColumn('Progress', (move) => move.percent, (percent) => percentBar(percent, 'Copied')),
];

export default {
  title: () => 'Reassignments',
  section: () => 'brokers',
  tabs: brokerTabs,
  search: 'Search partitions',
  sources: () => ({ moves: { path: '/api/moves', every: 2000 } }),
  view: ({ moves: { underWay, decommissioning } }, { choices }) => [
    h('div', null, underWay.length > 0 && summary(underWay), decommissioning.map(decommission)),
    table({
      noun: 'partition', rows: underWay, columns, choices, key: (move) => `${move.topic}-${move.partition}`,
      empty: 'No reassignment is in progress.',
    }),
  ],
};

function summary(moves) {
  const left = moves.reduce((sum, move) => sum + Math.max(0, (move.totalBytes ?? 0) - move.copiedBytes), 0);
  return h('p', { class: 'answer' }, h('strong', null, `Moving ${counted(moves.length, 'partition')}`),
    `, with ${moves.some((move) => move.totalBytes === null) ? 'at least ' : ''}${size(left)} left to copy.`);
}

function decommission({ broker, replicas, moving }) {
  const command = h('code', null, `apus cluster decommission ${broker}`);
  return h('p', null, h('strong', null, `Broker ${broker} is being decommissioned: `),
    `${replicas === null ? 'an unknown number of replicas' : counted(replicas, 'replica')} left, ${count(moving)} moving. `,
    replicas === 0 ? [command, ' reports whether it can stop.'] : moving === 0 && ['If this lasts, run ', command, ' again.']);
}
