// All topics.

import { place } from './address.js';
import { button } from './changes.js';
import { h } from './dom.js';
import { notes, partSource } from './parts.js';
import { numberColumn, table } from './table.js';
import { byteRate, recordRate, size } from './text.js';

const columns = [
  {
    title: 'Topic', value: ({ topic }) => topic,
    cell: ({ topic, internal }) => [
      h('a', { href: place('topics', topic) }, topic), internal && h('span', { class: 'aside' }, ' internal'),
    ],
  },
  { title: 'Partitions', isNumber: true, isMinor: true, value: (topic) => topic.partitions },
  { title: 'Replicas', isNumber: true, isMinor: true, value: (topic) => topic.replicationFactor },
  numberColumn('Size', (topic) => topic.size, size),
  { ...numberColumn('Records in', (topic) => topic.recordsInPerSecond, recordRate), isMinor: true },
  numberColumn('Bytes in', (topic) => topic.bytesInPerSecond, byteRate),
  { ...numberColumn('Bytes out', (topic) => topic.bytesOutPerSecond, byteRate), isMinor: true },
  {
    title: 'Records', value: () => '',
    cell: ({ topic }) => h('a', { href: place('messages', topic), 'aria-label': `Messages in ${topic}` }, 'Messages'),
  },
];

export default {
  title: () => 'Topics',
  search: 'Search topics',
  sources: () => ({ topics: { path: '/api/topics' }, usage: partSource('usage', 10_000) }),
  view: ({ topics, usage }, { choices, writes, live }) => [
    writes && h('div', { class: 'choices' }, create(live)),
    notes(live, 'usage', 'sizes and rates'),
    table({ noun: 'topic', rows: withUsage(topics, usage), columns, choices, key: (topic) => topic.topic }),
  ],
};

function withUsage(topics, usage) {
  const byName = new Map(usage?.rows.map((row) => [row.topic, row]));
  return topics.map((topic) => ({ ...byName.get(topic.topic), ...topic }));
}

const create = (live) => button(live, {
  name: 'Create a topic', path: '/api/topics',
  text: 'Creates a topic with the broker defaults. The partition count can be increased later, but not decreased.',
  fields: [
    { name: 'name', label: 'Name', pattern: '[a-zA-Z0-9._\\-]{1,249}', title: 'letters, digits, dots, underscores and hyphens' },
    { name: 'partitions', label: 'Partitions', type: 'number', min: 1, value: '3' },
    { name: 'replicationFactor', label: 'Replication factor', type: 'number', min: 1, value: '3' },
  ],
});
