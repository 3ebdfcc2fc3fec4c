// One topic: its configuration, and how much its partitions hold.

import { activity, activitySource } from './activity.js';
import { place, question } from './address.js';
import { h } from './dom.js';
import { lagSources, lagTable } from './lag.js';
import { readOnlyNote, readOnlySource } from './mirrors.js';
import { part } from './parts.js';
import { legend, replicas } from './replicas.js';
import { partitionLink } from './stories.js';
import { numberColumn, table } from './table.js';
import { configValue, counted, duration, size } from './text.js';
import { topicButtons } from './topic-changes.js';

export default {
  title: ([name]) => `Topic ${name}`,
  search: 'Search partitions and configs',
  sources: ([name], _, documents) => ({
    topic: { path: `/api/topic?${question({ name })}`, every: documents.topic?.partitions.length > 1000 ? 5000 : 1000 },
    ...activitySource({ topic: name }), ...lagSources(documents, { topic: name }), ...readOnlySource,
  }),
  view({ topic: { configs, internal, partitions } }, { parts: [name], choices, writes, live }) {
    const rows = partitions.map((each) => ({ ...each, topic: name }));
    const total = rows.some((each) => each.size !== null) ? size(rows.reduce((sum, each) => sum + (each.size ?? 0), 0)) : 'size unknown';
    const tiered = rows.filter((each) => each.tiering).map((each) => ({ ...each, ...each.tiering }));
    const remote = tiered.some((each) => each.remoteSize === null)
      ? 'an unknown size' : size(tiered.reduce((sum, each) => sum + each.remoteSize, 0));
    const amount = `${counted(rows.length, 'partition')}, ${total}${tiered.length > 0 ? ` local, ${remote} in the object store` : ''}`;
    return [
      readOnlyNote(live, name),
      h('div', { class: 'choices' },
        h('span', null, amount), h('a', { href: place('messages', name) }, 'Messages'),
        h('a', { href: place('search', { topic: name }) }, 'Search records'), h('a', { href: place('configs', 'topic', name) }, 'Configs'),
        writes && !internal && h('div', { class: 'actions' }, topicButtons(live, name, rows.length))),
      table({
        noun: 'config', rows: Object.entries(configs ?? {}), choices, key: ([config]) => config,
        empty: configs ? 'No topic-level overrides. The broker defaults apply.' : 'The configs need DESCRIBE_CONFIGS on the topic.',
        columns: [{ title: 'Config', value: ([config]) => config }, { title: 'Value', value: ([, value]) => value, cell: configValue }],
      }),
      activity(live, ['bytes', 'records']),
      part(live, 'lag', 'Consumers', (lag) => lagTable(lag.rows, { live, choices }, 'No group that you may see reads this topic.')),
      h('h2', { key: 'partitions' }, 'Partitions'),
      table({
        noun: 'partition', rows, choices, key: (row) => row.partition,
        columns: [
          { title: 'Partition', value: (row) => `${name}-${row.partition}`, cell: partitionLink },
          { title: 'Replicas', value: (row) => row.isr.length, cell: replicas },
          { title: 'Start offset', isNumber: true, isMinor: true, value: (row) => row.startOffset },
          { title: 'End offset', isNumber: true, value: (row) => row.endOffset },
          sizeColumn(tiered.length > 0 ? 'Local size' : 'Size', 'size'),
        ],
      }),
      legend,
      tiered.length > 0 && [h('h2', null, 'Tiered storage'), remoteLogs(tiered, choices)],
    ];
  },
};

const sizeColumn = (title, member) => numberColumn(title, (row) => row[member], size);

const remoteLogs = (rows, choices) => table({
  noun: 'tiered partition', rows, choices, key: (row) => row.partition,
  detail: (row) => row.fault && [h('strong', null, 'Fails: '), row.fault],
  columns: [
    { title: 'Partition', value: (row) => `${row.topic}-${row.partition}`, cell: partitionLink },
    { title: 'Local start', isNumber: true, isMinor: true, value: (row) => row.localStartOffset },
    { title: 'Uploaded end', isNumber: true, isMinor: true, value: (row) => row.uploadedEndOffset },
    sizeColumn('Remote size', 'remoteSize'),
    {
      title: 'Upload lag', isNumber: true, value: (row) => row.lagBytes,
      cell: (row) => (row.lagBytes > 0 ? `${size(row.lagBytes)} for ${duration(row.lagMs)}` : row.lagText),
    },
    { title: 'Oldest local segment', value: (row) => row.holdText },
  ],
});
