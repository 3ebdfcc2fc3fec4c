// The mirrors that copy topics into this cluster: their lag, and why a partition has stopped.

import { place } from './address.js';
import { h } from './dom.js';
import { notes, partSource } from './parts.js';
import { partitionLink } from './stories.js';
import { numberColumn, table } from './table.js';
import { count, counted, duration, few, sentence } from './text.js';

/** The most urgent state is first. */
const STATES = ['stopped', 'retrying', 'starting', 'promoting', 'paused', 'copying', 'promoted'];
const PROBLEM_COUNT_MAX = 20;

const sources = () => ({ mirrors: { path: '/api/mirrors', every: 3000 } });
/** The frame shows the error of a page's own source. */
const warnings = (documents) => notes({ documents, errors: {} }, 'mirrors');
const byUrgency = (rows) => rows.toSorted((a, b) => STATES.indexOf(a.state) - STATES.indexOf(b.state));
const stateLabel = (state, text = state) => h('span', { class: ['stopped', 'retrying'].includes(state) && 'bad' }, text);
const causes = ({ partitions }) => [...new Set(partitions.map((row) => row.cause).filter(Boolean))];

const stateColumns = (causesOf) => [
  {
    title: 'State', value: (row) => [row.state, ...causesOf(row)].join(' '),
    cell: (row) => [stateLabel(row.state), causesOf(row).length > 0 && ` (${causesOf(row).join(', ')})`],
  },
  numberColumn('Lag', (row) => row.lagRecords, count),
  numberColumn('Time lag', (row) => row.lagMs, duration),
];

export const mirrors = {
  title: () => 'Mirrors',
  search: 'Search topics and causes',
  sources,
  view(documents, { choices }) {
    const rows = byUrgency(documents.mirrors.rows.map((mirror) => ({ ...mirror, state: stateOf(mirror) })));
    return [warnings(documents), rows.length === 0 ? noMirrors : rows.map((mirror) => section(mirror, choices))];
  },
};

const noMirrors = [
  h('p', { class: 'empty' }, 'No mirror copies into this cluster. A mirror copies topics from any Kafka cluster, with their offsets.'),
  h('p', null, 'To create one, run ', h('code', null, "apus mirror create NAME --source HOST:PORT --topics '.*'"), '.'),
];

const stateOf = ({ paused, topics }) => (paused ? 'paused' : byUrgency(topics)[0]?.state ?? 'no topics');

function section(mirror, choices) {
  const { name, source, configs, notCarried = [], topics, groupsWithOwnOffsets } = mirror;
  const problems = [...mirror.problems, ...notCarried.map((gap) => `Not carried: ${gap.kind}: ${gap.topic ?? ''} ${gap.detail}`)];
  const link = ({ topic }) => h('a', { href: place('mirrors', name, topic) }, topic);
  return h('section', { key: `mirror ${name}`, class: 'wrapped', 'aria-label': `Mirror ${name}` },
    h('h2', null, name),
    summary(mirror, topics.flatMap((topic) => topic.partitions)),
    h('p', null, 'Source ', h('code', null, source), ', topics ', h('code', null, configs.topics),
      configs['topics.exclude'] && [' except ', h('code', null, configs['topics.exclude'])], '.',
      groupsWithOwnOffsets.length > 0 && [' Groups that keep their own offsets: ', few(groupsWithOwnOffsets, String), '.']),
    problems.length > 0 && h('ul', { key: 'problems', class: 'findings', 'aria-label': 'Problems' },
      problems.slice(0, PROBLEM_COUNT_MAX).map((problem) => h('li', null, problem)),
      problems.length > PROBLEM_COUNT_MAX && h('li', null, `${count(problems.length - PROBLEM_COUNT_MAX)} more.`)),
    table({
      noun: 'topic', rows: byUrgency(topics), choices, key: (row) => row.topic, empty: 'No topic has been copied yet.',
      columns: [
        { title: 'Topic', value: (row) => row.topic, cell: link },
        { title: 'Partitions', isNumber: true, isMinor: true, value: (row) => row.partitions.length },
        ...stateColumns(causes),
      ],
    }));
}

function summary({ state, lagRecords, lagMs }, partitions) {
  const affected = partitions.filter((row) => row.state === state).length;
  return h('p', { class: 'answer' }, h('strong', null, stateLabel(state, sentence(state))),
    affected > 0 && affected < partitions.length && `: ${count(affected)} of ${counted(partitions.length, 'partition')}`, '.',
    partitions.some((row) => !['promoting', 'promoted'].includes(row.state)) && [
      ` Lag: ${lagRecords === null ? 'unknown' : counted(lagRecords, 'record')}.`,
      ` Time lag: ${lagMs === null ? 'unknown' : duration(lagMs)}.`,
    ]);
}

export const mirroredTopic = {
  title: ([mirror, name]) => `Topic ${name} in mirror ${mirror}`,
  search: 'Search partitions and causes',
  sources,
  view(documents, { parts: [mirror, name], choices }) {
    const topic = documents.mirrors.rows.find((each) => each.name === mirror)?.topics.find((each) => each.topic === name);
    if (!topic) return h('p', { class: 'empty' }, 'The mirror does not exist, or does not copy this topic.');
    return [
      warnings(documents),
      h('div', { class: 'choices' }, summary(topic, topic.partitions), h('a', { href: place('topics', name) }, 'Topic')),
      table({
        noun: 'partition', rows: byUrgency(topic.partitions), choices, key: (row) => row.partition, detail: (row) => row.message,
        columns: [
          { title: 'Partition', value: (row) => `${name}-${row.partition}`, cell: (row) => partitionLink({ ...row, topic: name }) },
          { title: 'End offset', isNumber: true, isMinor: true, value: (row) => row.endOffset },
          { title: 'Source end', isNumber: true, isMinor: true, value: (row) => row.sourceEndOffset },
          ...stateColumns((row) => (row.cause ? [row.cause] : [])),
        ],
      }),
    ];
  },
};

/** Its errors are not shown: Kafka has no mirrors, and a topic's user may lack DESCRIBE on the cluster. */
export const readOnlySource = { topicMirrors: partSource('mirrors', 30_000) };

export function readOnlyNote({ documents }, name) {
  const mirror = documents.topicMirrors?.rows.find(({ topics }) => topics.some((row) => row.topic === name && row.state !== 'promoted'));
  return mirror && h('div', { key: 'read-only', class: 'notes' }, h('p', null, h('strong', null, 'Read-only: '),
    h('a', { href: place('mirrors', mirror.name, name) }, `mirror ${mirror.name}`), ` copies this topic from ${mirror.source}.`));
}
