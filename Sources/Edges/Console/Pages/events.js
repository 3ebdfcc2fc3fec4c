// What happened in the cluster, newest first.

import { choose, question } from './address.js';
import { h } from './dom.js';
import { stories, storyList } from './stories.js';
import { matching } from './table.js';
import { count } from './text.js';

const STEP = 200;
const MOST = 10_000;
const columns = [{ value: (event) => (event.topic ? `${event.topic}-${event.partition}` : null) }, { value: (event) => event.text }];

export default {
  title: () => 'Events',
  search: 'Search events',
  sources(parts, { limit = STEP, show }) {
    const query = question({ limit, ...(show !== 'all' && { only: 'elections' }) });
    return { events: { path: `/api/events?${query}`, news: true } };
  },
  view({ events }, { choices }) {
    const limit = Number(choices.limit ?? STEP);
    const isCut = events.length >= limit;
    const all = stories(matching(events, columns, choices.find));
    const list = choices.show === 'all' ? all : all.filter((story) => story.isElection);
    return [
      h('div', { class: 'choices' }, h('label', null, 'Show ',
        h('select', { value: choices.show ?? '', onchange: (event) => choose({ show: event.target.value }) },
          h('option', { value: '' }, 'Elections and their causes'),
          h('option', { value: 'all' }, 'Everything')))),
      list.length > 0
        ? storyList(list, { choices, isCut })
        : h('p', { class: 'empty' }, `No matches in the last ${count(events.length)} events.`),
      isCut && limit < MOST && h('button', { onclick: () => choose({ limit: Math.min(MOST, limit * 2) }) }, 'Load older events'),
    ];
  },
};
