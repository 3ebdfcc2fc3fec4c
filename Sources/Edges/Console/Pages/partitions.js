// Every partition, those in trouble first.

import { choose } from './address.js';
import { h } from './dom.js';
import { isShort, legend, replicas } from './replicas.js';
import { isOwn, partitionLink } from './stories.js';
import { table } from './table.js';
import { moment, words } from './text.js';

const shows = [
  ['', 'All partitions', () => true],
  ['leaderless', 'Without a leader', ({ leader }) => leader === null],
  ['short', 'Under-replicated', isShort],
  ['moved', 'Not led by the preferred leader', ({ leader, replicas: [preferred] }) => leader !== null && leader !== preferred],
];

/** The less, the worse: without a leader, then by how few replicas are in sync. */
const soundness = ({ leader, isr, replicas: all }) => (leader === null ? -1 : isr.length / all.length);

export default {
  title: () => 'Partitions',
  search: 'Search partitions',
  sources: () => ({ leaders: { path: '/api/leaders', news: true } }),
  view({ leaders }, { choices }) {
    const brokers = [...new Set(leaders.flatMap((each) => each.replicas))].sort((a, b) => a - b);
    const [, , isShown] = shows.find(([name]) => name === (choices.show ?? '')) ?? shows[0];
    const rows = leaders.filter((each) => isShown(each) && (!choices.leader || each.leader === Number(choices.leader)))
      .sort((a, b) => soundness(a) - soundness(b) || isOwn(a) - isOwn(b));
    return [
      h('div', { class: 'choices' },
        select('Show', 'show', choices, shows),
        select('Leader', 'leader', choices, [['', 'Any broker'], ...brokers.map((broker) => [String(broker), `Broker ${broker}`])]),
        legend),
      table({
        noun: 'partition', rows, choices, key: (row) => `${row.topic}-${row.partition}`, empty: 'No matching partitions.',
        columns: [
          { title: 'Partition', value: (row) => `${row.topic}-${row.partition}`, cell: partitionLink },
          { title: 'Replicas', value: (row) => row.isr.length, cell: replicas },
          { title: 'Epoch', isNumber: true, isMinor: true, value: (row) => row.leaderEpoch },
          { title: 'Since', value: (row) => row.changed, cell: (row) => (row.changed ? moment(row.changed) : '–') },
          { title: 'Reason', value: (row) => row.reason && words(row.reason) },
        ],
      }),
    ];
  },
};

const select = (label, name, choices, options) => h('label', null, `${label} `, h('select', {
  value: choices[name] ?? '', onchange: (event) => choose({ [name]: event.target.value, rows: null }),
}, options.map(([value, text]) => h('option', { value }, text))));
