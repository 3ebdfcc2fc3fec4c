// The disk use of all brokers, and the page of one broker.

import { activity, activitySource } from './activity.js';
import { place } from './address.js';
import { h } from './dom.js';
import { part, partSource } from './parts.js';
import { numberColumn, table } from './table.js';
import { few, percentBar, size } from './text.js';

/** `apus cluster status` warns from here on, too. */
const ALMOST_FULL_PERCENT = 90;
const disks = partSource('disks', 10_000);
const topicLink = ({ topic }) => h('a', { href: place('topics', topic) }, topic);

export const brokerTabs = [['brokers', 'Disks'], ['moves', 'Reassignments']];

export const brokers = {
  title: () => 'Brokers',
  tabs: brokerTabs,
  search: 'Search log directories',
  sources: () => ({ disks }),
  view: (_, { choices, live }) => part(live, 'disks', 'Disk use', ({ rows }) => diskTable(rows, choices)),
};

export const broker = {
  title: ([id]) => `Broker ${id}`,
  sources: ([id]) => ({ disks, ...activitySource({ broker: id }) }),
  view: (_, { parts: [id], choices, live }) => [
    h('div', { class: 'choices' },
      h('a', { href: place('configs', 'broker', id) }, 'Configs'), h('a', { href: place('partitions', { leader: id }) }, 'Led partitions')),
    activity(live, ['bytes', 'records', 'latency']),
    part(live, 'disks', 'Disk use', ({ rows }) => {
      const own = rows.filter((disk) => disk.broker === Number(id));
      return [diskTable(own, choices), largestTopics(own, choices)];
    }),
  ],
};

const usedPercent = ({ totalBytes, usableBytes }) => (totalBytes > 0 && usableBytes !== null ? 100 * (1 - usableBytes / totalBytes) : null);
const state = (disk) => (disk.state === 'online' && usedPercent(disk) > ALMOST_FULL_PERCENT ? 'almost full' : disk.state);

const diskTable = (rows, choices) => table({
  noun: 'disk', rows, choices, key: (disk) => `${disk.broker} ${disk.path}`, empty: 'No log directories were reported.',
  columns: [
    {
      title: 'Broker', value: (disk) => `${disk.broker} ${disk.path}`,
      cell: (disk) => [h('a', { href: place('brokers', disk.broker) }, `Broker ${disk.broker}`), h('div', { class: 'long' }, disk.path)],
    },
    { title: 'State', value: state, cell: (disk) => h('span', { class: state(disk) !== 'online' && 'bad' }, state(disk)) },
    numberColumn('Used', usedPercent, (percent) => percentBar(percent, 'Used space')),
    numberColumn('Free', (disk) => disk.usableBytes, size),
    { ...numberColumn('Capacity', (disk) => disk.totalBytes, size), isMinor: true },
    { ...numberColumn('Logs', (disk) => disk.size, size), isMinor: true },
    { title: 'Replicas', isNumber: true, isMinor: true, value: (disk) => disk.replicas },
    {
      title: 'Largest topics', isMinor: true, value: (disk) => disk.largestTopics.map(({ topic }) => topic).join(' '),
      cell: (disk) => few(disk.largestTopics.slice(0, 3), topicLink),
    },
  ],
});

const largestTopics = (own, choices) => table({
  noun: 'largest topic', choices, key: (row) => `${row.topic} ${row.path}`, empty: 'No topics.',
  rows: own.flatMap((disk) => disk.largestTopics.map((row) => ({ ...row, path: disk.path }))),
  columns: [
    { title: 'Topic', value: (row) => row.topic, cell: topicLink },
    numberColumn('Size', (row) => row.size, size),
    { title: 'Log directory', value: (row) => row.path },
  ],
});
