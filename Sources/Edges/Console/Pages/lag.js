// The table of groups with their lag, for all topics or for one.

import { place } from './address.js';
import { h } from './dom.js';
import { notes, partSource } from './parts.js';
import { numberColumn, table } from './table.js';
import { count, duration, few } from './text.js';

/** The time lag needs a record from each partition, so it is loaded second and less often. */
export const lagSources = ({ lag }, query) => ({
  lag: partSource('lag', 3000, query),
  ...(lag && { lagTimes: partSource('lag', 15_000, { ...query, times: true }) }),
});

const columns = [
  { title: 'Group', value: (group) => group.name, cell: (group) => h('a', { href: place('groups', group.name) }, group.name) },
  { title: 'State', value: (group) => group.state },
  { title: 'Members', isNumber: true, isMinor: true, value: (group) => group.members },
  numberColumn('Lag', (group) => group.lag, (lag, { problem }) => `${problem ? '≥ ' : ''}${count(lag)}`),
  numberColumn('Time lag', (group) => group.lagMs, duration),
  {
    title: 'Topics', isMinor: true, value: (group) => group.topics?.join(' '),
    cell: ({ topics = [] }) => few(topics, (topic) => h('a', { href: place('topics', topic) }, topic)),
  },
  { title: 'Protocol', isMinor: true, value: (group) => group.type },
];

export function lagTable(groups, { live, choices }, empty) {
  // A group that had no lag when the times were read has an unknown time lag until they are read again.
  const times = new Map(live.documents.lagTimes?.rows.filter((group) => group.lag > 0).map((group) => [group.name, group.lagMs]));
  const rows = groups.map((group) => ({ ...group, lagMs: group.lagMs ?? (group.lag > 0 ? times.get(group.name) : null) }));
  return [
    live.errors.lagTimes && notes(live, 'lagTimes', 'the time lag'),
    table({
      noun: 'group', rows, columns, choices: { sort: '-Lag', ...choices }, key: (group) => group.name, empty,
      detail: (group) => group.problem && [h('strong', null, 'Problem: '), group.problem],
    }),
  ];
}
