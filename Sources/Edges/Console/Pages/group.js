// One consumer or share group: who is in it, and how far it has read.

import { activity, activitySource } from './activity.js';
import { place, question } from './address.js';
import { h } from './dom.js';
import { groupButtons } from './group-changes.js';
import { lag } from './groups.js';
import { partitionLink } from './stories.js';
import { table } from './table.js';
import { count, counted, duration, few } from './text.js';

const shareColumns = [
  { title: 'Acquired', isNumber: true, isMinor: true, value: (row) => row.acquired },
  { title: 'Oldest record', isNumber: true, value: (row) => row.oldest?.offset },
  { title: 'Deliveries', isNumber: true, value: (row) => row.oldest?.deliveryCount },
  { title: 'Waits for', value: (row) => row.oldest && waitsFor(row.oldest) },
];

export default {
  title: ([name]) => `Group ${name}`,
  search: 'Search members and partitions',
  sources: ([id], _, { group }) => ({
    group: { path: `/api/group?${question({ id })}`, every: group?.offsets.length > 1000 ? 5000 : 1000 }, ...activitySource({ group: id }),
  }),
  view({ group }, { choices, writes, live }) {
    const { state, coordinator, assignor, members, offsets } = group;
    const isShare = group.type === 'share';
    const clients = new Map(members.map((member) => [member.id, [member.clientId, ' ', member.host]]));
    return [
      h('p', { class: 'answer' }, answer(lag(group), isShare),
        offsets.some((row) => row.problem) && ' The lag may be too low: see the problems below.'),
      h('p', null, isShare && 'Share group. ', `${state}, coordinated by broker ${coordinator}`,
        assignor && `, partitions assigned by ${assignor}`, '.'),
      h('div', { class: 'choices' },
        h('a', { href: place('configs', 'group', group.name) }, 'Configs'),
        writes && h('div', { class: 'actions' }, groupButtons(live, group))),
      activity(live, ['lag']),
      table({
        noun: 'partition', rows: offsets, choices, key: (row) => `${row.topic}-${row.partition}`,
        empty: 'No assigned partitions or committed offsets.',
        detail: (row) => row.problem && h('strong', null, `Problem: ${row.problem}`),
        columns: [
          { title: 'Partition', value: (row) => `${row.topic}-${row.partition}`, cell: partitionLink },
          { title: isShare ? 'Start' : 'Committed', isNumber: true, isMinor: true, value: (row) => row.committed },
          { title: 'End', isNumber: true, isMinor: true, value: (row) => row.end },
          { title: 'Lag', isNumber: true, value: (row) => row.lag },
          { title: 'Time lag', isNumber: true, value: (row) => row.lagMs, cell: (row) => (row.lagMs === null ? '–' : duration(row.lagMs)) },
          ...(isShare ? shareColumns : [{
            title: 'Consumer', value: (row) => clients.get(row.member)?.join('') ?? row.member,
            cell: (row) => clients.get(row.member) ?? row.member ?? '–',
          }]),
        ],
      }),
      table({
        noun: 'member', rows: members, choices, key: (member) => member.id, empty: 'No active members.',
        columns: [
          { title: 'Client', value: (member) => member.clientId },
          { title: 'Host', value: (member) => member.host },
          {
            title: 'Assignment', value: (member) => member.partitions.join(', '),
            cell: (member) => [`${count(member.partitions.length)}: `, few(member.partitions, String, 50)],
          },
          { title: 'Member', isMinor: true, value: (member) => [member.id, member.instance].filter(Boolean).join(', ') },
        ],
      }),
    ];
  },
};

function waitsFor({ state, member, clientId, host, lockRemainingMs }) {
  if (state !== 'acquired') return state === 'available' ? 'a fetch' : 'the dead-letter topic';
  return `${host === null ? 'a former member' : `${clientId} at ${host}`} (${member}), lock expires in ${duration(lockRemainingMs)}`;
}

function answer({ lag: records, behind, isPartial }, isShare) {
  if (records === null) return h('strong', null, isShare ? 'The lag is not known.' : 'No committed offsets.');
  if (isPartial) return [h('strong', null, `At least ${counted(records, 'record')} behind`), ': the lag of some partitions is not known.'];
  if (records === 0) return h('strong', null, 'No lag.');
  return [h('strong', null, `${counted(records, 'record')} behind`), `, time lag ${duration(behind)}.`];
}
