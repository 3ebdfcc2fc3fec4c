// The leader heat map: which broker leads how much of which topic.

import { place } from './address.js';
import { h } from './dom.js';
import { table } from './table.js';
import { count } from './text.js';

export default {
  title: () => 'Leader heat map',
  search: 'Search topics',
  sources: () => ({ leaders: { path: '/api/leaders', news: true } }),
  view({ leaders }, { choices }) {
    const brokers = [...new Set(leaders.flatMap((each) => each.replicas))].sort((a, b) => a - b);
    const rows = tally(leaders, brokers);
    const led = (title, broker) => ({ title, isNumber: true, value: (row) => row.led.get(broker) ?? 0 });
    return [
      h('p', null, 'Partition leaders per broker and topic. A stronger colour means more leaders above an even distribution.'),
      table({
        noun: 'topic', rows, choices, key: (row) => row.topic,
        columns: [
          { title: 'Topic', value: (row) => row.topic, cell: (row) => h('a', { href: place('topics', row.topic) }, row.topic) },
          ...brokers.map((broker) => ({ ...led(`Broker ${broker}`, broker), cell: (row) => heat(row, broker) })),
          ...(rows.some((row) => row.led.has(null)) ? [led('No leader', null)] : []),
          { title: 'Imbalance', isNumber: true, isMinor: true, value: (row) => row.excess },
        ],
      }),
    ];
  },
};

/** A row for each topic: how many partitions each broker leads, and how many the one with most has above an even share. */
function tally(leaders, brokers) {
  const rows = [...Map.groupBy(leaders, (partition) => partition.topic)].map(([topic, partitions]) => {
    const led = new Map();
    for (const { leader } of partitions) led.set(leader, (led.get(leader) ?? 0) + 1);
    const even = Math.ceil(partitions.length / brokers.length);
    return { topic, total: partitions.length, led, even, excess: Math.max(0, ...brokers.map((broker) => (led.get(broker) ?? 0) - even)) };
  });
  return rows.sort((a, b) => b.excess - a.excess);
}

/** Three shades: an even share or less, up to half of what is above it, and more. */
function heat({ topic, total, led, even }, broker) {
  const own = led.get(broker) ?? 0;
  const shade = own <= even ? Math.min(own, 1) : 1 + Math.ceil(2 * (own - even) / (total - even));
  return h('a', { class: `heat shade-${shade}`, href: place('partitions', { find: topic, leader: broker }) }, count(own));
}
