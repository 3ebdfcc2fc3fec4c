// The story of one partition: who leads, why, and all that led to it.

import { place, question } from './address.js';
import { button } from './changes.js';
import { h } from './dom.js';
import { legend, replicas } from './replicas.js';
import { table } from './table.js';
import { duration, moment, sentence } from './text.js';

export default {
  title: ([topic, partition]) => `${topic}-${partition}`,
  search: 'Search events',
  sources: ([topic, partition]) => ({ story: { path: `/api/explain?${question({ topic, partition })}`, news: true } }),
  view({ story }, { parts: [topic, partition], choices, writes, live }) {
    const { now, events, snapshot } = story;
    return [
      h('p', { class: 'answer' }, answer(story)),
      h('div', { class: 'choices' },
        h('a', { href: place('messages', topic, { partition }) }, 'Messages'),
        h('a', { href: place('topics', topic) }, `Topic ${topic}`),
        writes && now && now.leader !== now.replicas[0] && elect(live, topic, Number(partition), now.replicas[0]),
        legend),
      table({
        noun: 'event', rows: events.toReversed(), choices, key: (event) => event.offset,
        columns: [
          { title: 'Time', value: (event) => event.time, cell: (event) => moment(event.time, { precise: true }) },
          { title: 'Replicas', value: (event) => event.after?.isr.length, cell: (event) => event.after && replicas(event.after) },
          { title: 'Epoch', isNumber: true, isMinor: true, value: epoch, cell: epoch },
          { title: 'Event', value: (event) => event.text, cell: told },
        ],
      }),
      snapshot && h('p', null, 'No history before ', snapshot.time < 0 ? `offset ${snapshot.endOffset}` : moment(snapshot.time),
        ': a snapshot replaced those records.'),
    ];
  },
};

const epoch = (event) => event.after?.leaderEpoch;

/** The question that brings people here, answered in a sentence. */
function answer({ now, events, leaderlessSince }) {
  if (!now) return 'The partition was deleted.';
  const election = events.findLast(isElection);
  const since = leaderlessSince ?? election?.time;
  const why = election?.text.split(', because ')[1];
  return [
    h('strong', null, now.leader === null ? 'No leader: offline for reads and writes' : `Broker ${now.leader} leads`),
    since && [' since ', moment(since)], why && `, because ${why}`, '.',
  ];
}

const isElection = ({ event, before, after }) => event === 'partition' && before?.leader !== after.leader;

const told = (event) => h('span', { class: isElection(event) ? 'election' : event.event !== 'partition' && 'aside' },
  sentence(event.text), event.leaderlessMs > 0 && `; offline for ${duration(event.leaderlessMs)}`);

const elect = (live, topic, partition, preferred) => button(live, {
  name: 'Elect the preferred leader', path: '/api/elect', body: () => ({ topic, partition }),
  text: `Makes broker ${preferred} the leader of ${topic}-${partition} if it is in the ISR. No data is lost. `
    + 'Producers pause for a few milliseconds.',
});
