// All topics.

import { place } from './address.js';
import { button } from './changes.js';
import { h } from './dom.js';
import { table } from './table.js';

const columns = [
  {
    title: 'Topic', value: ({ topic }) => topic,
    cell: ({ topic, internal }) => [
      h('a', { href: place('topics', topic) }, topic), internal && h('span', { class: 'aside' }, ' internal'),
    ],
  },
  { title: 'Partitions', isNumber: true, value: (topic) => topic.partitions },
  { title: 'Replicas', isNumber: true, value: (topic) => topic.replicationFactor },
  {
    title: 'Records', value: () => '',
    cell: ({ topic }) => h('a', { href: place('messages', topic), 'aria-label': `Messages in ${topic}` }, 'Messages'),
  },
];

export default {
  title: () => 'Topics',
  search: 'Search topics',
  sources: () => ({ topics: { path: '/api/topics' } }),
  view: ({ topics }, { choices, writes, live }) => [
    writes && h('div', { class: 'choices' }, create(live)),
    table({ noun: 'topic', rows: topics, columns, choices, key: (topic) => topic.topic }),
  ],
};

const create = (live) => button(live, {
  name: 'Create a topic', path: '/api/topics',
  text: 'Creates a topic with the broker defaults. The partition count can be increased later, but not decreased.',
  fields: [
    { name: 'name', label: 'Name', pattern: '[a-zA-Z0-9._\\-]{1,249}', title: 'letters, digits, dots, underscores and hyphens' },
    { name: 'partitions', label: 'Partitions', type: 'number', min: 1, value: '3' },
    { name: 'replicationFactor', label: 'Replication factor', type: 'number', min: 1, value: '3' },
  ],
});
