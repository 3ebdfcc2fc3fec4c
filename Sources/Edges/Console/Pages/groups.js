// All consumer and share groups, with how far they are behind.

import { place, question } from './address.js';
import { h } from './dom.js';
import { matching, table } from './table.js';
import { duration } from './text.js';

/** How many groups are asked for their lag, and how many of them in a second: the list itself does not have it. */
const SHOWN = 50;
const EACH_SECOND = 5;

const columns = [
  { title: 'Group', value: (group) => group.name, cell: (group) => h('a', { href: place('groups', group.name) }, group.name) },
  { title: 'State', value: (group) => group.state },
  { title: 'Members', isNumber: true, value: (group) => group.members },
  { title: 'Lag', isNumber: true, value: (group) => group.lag },
  { title: 'Time lag', isNumber: true, value: ({ behind }) => behind, cell: ({ behind }) => (behind === null ? '–' : duration(behind)) },
  { title: 'Protocol', isMinor: true, value: (group) => group.type },
];

export default {
  title: () => 'Consumer groups',
  search: 'Search groups',
  sources(parts, { find }, { groups = [] }) {
    const every = Math.max(1000, 1000 * Math.min(SHOWN, groups.length) / EACH_SECOND);
    const details = matching(groups, columns.slice(0, 1), find).slice(0, SHOWN).map(({ name }) => [
      `group ${name}`, { path: `/api/group?${question({ id: name })}`, every, optional: true },
    ]);
    return { groups: { path: '/api/groups' }, ...Object.fromEntries(details) };
  },
  view: (documents, { choices }) => table({
    noun: 'group', rows: documents.groups.map((group) => ({ ...group, ...lag(documents[`group ${group.name}`]) })), columns, choices,
    key: (group) => group.name, empty: 'No consumer groups. A group appears when a consumer with a group.id connects.',
  }),
};

/** Of all its partitions: the records together, and the longest time. Null is not known. */
export function lag(group) {
  const known = group?.offsets.filter((each) => each.lag !== null) ?? [];
  return {
    members: group?.members.length ?? null,
    lag: known.length > 0 ? known.reduce((sum, each) => sum + each.lag, 0) : null,
    behind: known.length > 0 ? Math.max(...known.map((each) => each.lagMs ?? 0)) : null,
  };
}
