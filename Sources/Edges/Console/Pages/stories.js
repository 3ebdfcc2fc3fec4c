// Events of one cause as one story: a broker that dies changes thousands of partitions, and what one wants to know is that it died.

import { choose, place } from './address.js';
import { h } from './dom.js';
import { ago, count, counted, moment, sentence, words } from './text.js';

/** How far apart events of one cause may be. A broker that is back is caught up with partition by partition. */
const TOGETHER = 10_000;

/** `{ key, time, title, changes, isElection }`, newest first like the events. `changes` are the partitions' own events. */
export function stories(events) {
  const told = [];
  for (const event of events) {
    const story = { key: event.offset, time: event.time, title: event.text, changes: [], isElection: false };
    if (event.event !== 'partition') {
      story.isFencing = event.change === 'fenced';
      story.isElection = story.isFencing || event.event === 'controller';
      told.push(story);
      continue;
    }
    const why = event.text.split(', because ')[1] ?? words(event.reason);
    const isNear = (other) => other.time - event.time < TOGETHER;
    // The log tells what becomes of a broker's partitions right before it tells of the broker.
    const isFenced = (other) => other?.isFencing && !other.why && event.reason === 'brokerFenced' && isNear(other);
    let whole = told.findLast((other) => other.why === why && isNear(other)) ?? (isFenced(told.at(-1)) && told.at(-1));
    if (!whole) {
      whole = { ...story, title: why };
      told.push(whole);
    }
    whole.why = why;
    whole.changes.push(event);
    whole.isElection ||= event.before !== null && event.before.leader !== event.after.leader;
  }
  return told;
}

/** `orders-0` as the way to its story. */
export const partitionLink = ({ topic, partition }) => h('a', { href: place('partitions', topic, partition) }, `${topic}-${partition}`);

/** Of the cluster's own topics, which are seldom what one looks for. */
export const isOwn = ({ topic }) => topic.startsWith('__');

/** The first few by name, and then `others` with how many more there are. */
export function some(partitions, others) {
  const shown = partitions.toSorted((a, b) => isOwn(a) - isOwn(b)).slice(0, partitions.length <= 4 ? 4 : 3);
  const rest = partitions.length - shown.length;
  const last = rest === 0 ? shown.length - 1 : -1;
  return [
    shown.map((partition, index) => [index > 0 && (index === last ? ' and ' : ', '), partitionLink(partition)]),
    rest > 0 && [' and ', others(`${count(rest)} more`)],
  ];
}

/** What became of a partition, of one and of many; what comes first counts. */
const effects = [
  ['is new', 'are new', ({ before }) => !before],
  ['went offline', 'went offline', ({ before, after }) => before.leader !== null && after.leader === null],
  ['has a new leader', 'have a new leader', ({ before, after }) => before.leader !== after.leader],
  ['has a smaller ISR', 'have a smaller ISR', ({ before, after }) => before.isr.length > after.isr.length],
  ['has a larger ISR', 'have a larger ISR', ({ before, after }) => before.isr.length < after.isr.length],
  ['has other changes', 'have other changes', () => true],
];

/** What became of all of them. With `isCut` there may be more. */
function outcome({ changes, key }, isCut, isOpen) {
  const groups = Map.groupBy(changes.toReversed(), (change) => effects.find(([, , isSo]) => isSo(change)));
  const others = (text) => h('button', {
    class: 'link', 'aria-expanded': String(isOpen), onclick: () => choose({ open: isOpen ? null : key }),
  }, text);
  return effects.filter((effect) => groups.has(effect)).map((effect) => {
    const [those, [one, many]] = [groups.get(effect), effect];
    const amount = `${isCut ? 'At least ' : ''}${counted(those.length, 'partition')}`;
    return h('p', { key: one }, `${amount} ${those.length === 1 ? one : many}: `, some(those, others));
  });
}

const eachOf = (changes) => h('ul', null, changes.toReversed().map((event) => h('li', { key: event.offset },
  partitionLink(event), `: ${sentence(event.text.split(', because ')[0])}`)));

/** A list of stories. With `isCut` the last one may have begun before the events that were asked for. */
export const storyList = (list, { choices, isCut }) => h('ol', { class: 'stories' }, list.map((story, index) => {
  const isOpen = choices.open === String(story.key);
  return h('li', { key: story.key },
    h('div', null, moment(story.time, { precise: true }), h('p', { class: 'aside' }, ago(story.time))),
    h('div', null,
      h('strong', null, sentence(story.title)),
      outcome(story, isCut && index === list.length - 1, isOpen),
      isOpen && eachOf(story.changes)));
}));
