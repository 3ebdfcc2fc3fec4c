// The search page: runs the query in the address, and shows its progress and matches.

import { place, redraw } from './address.js';
import { h } from './dom.js';
import { recordTable } from './messages.js';
import { resendButton } from './record-changes.js';
import { queryOf, searchForm } from './search-form.js';
import { gaps, SearchRun } from './search-run.js';
import { count, counted } from './text.js';

/** `{ address, draft, run }` of the query that is shown. */
let current = null;

export default {
  title: () => 'Search records',
  sources: () => ({ topics: { path: '/api/topics', every: 30_000, optional: true } }),
  view({ topics = [] }, { choices, writes, live }) {
    const query = queryOf(choices);
    // A link that only names the topic fills in the form.
    if (current?.address !== place('search', query)) show(query, Object.keys(query).length > 1);
    const { draft, run } = current;
    return [
      searchForm(query, draft, topics, submit),
      run ? results(run, choices, writes && ((record) => resendButton(live, record)))
        : h('p', { class: 'empty' }, 'A record must meet all the conditions that you fill in.'),
    ];
  },
  leave() {
    current?.run?.cancel();
    current = null;
  },
};

function show(query, starts) {
  current?.run?.cancel();
  const { topic = '', minutes, ...parameters } = query;
  if (minutes) parameters.time = Math.max(0, Date.now() - minutes * 60_000);
  const topics = [...new Set(topic.split(/[\s,]+/).filter(Boolean))];
  const run = starts && topics.length > 0 ? new SearchRun(topics, parameters, redraw) : null;
  current = { address: place('search', query), draft: {}, run };
  run?.resume();
}

/** Unlike a link, this leaves the focus in the form. */
function submit(query) {
  if (location.hash !== place('search', query)) history.pushState(null, '', place('search', query));
  show(query, true);
  redraw();
}

function results(run, choices, actions) {
  const { state, records, matchCount, topics } = run;
  const problems = gaps(run);
  const isRunning = state === 'running';
  const share = ({ isDone, searched, total }) => (isDone ? 1 : Math.min(0.99, searched / (total || Infinity)));
  return h('section', { 'aria-label': 'Results' },
    h('div', { class: 'choices' },
      state !== 'finished' && [
        h('button', { key: 'control', onclick: () => (isRunning ? run.cancel() : run.resume()) }, isRunning ? 'Cancel' : 'Continue'),
        h('progress', { key: 'progress', max: topics.length, value: sum(topics, share), 'aria-label': 'Progress' }),
      ],
      h('strong', { role: 'status' }, outcome(run, problems.length > 0)),
      h('span', { class: 'tally' }, tally(run))),
    h('div', { role: 'alert' }, problems.map((problem) => h('p', { class: 'trouble' }, problem))),
    run.undecodedCount > 0 && h('div', { key: 'undecoded', class: 'notes' }, h('p', null,
      `Keys or values that could not be decoded: ${count(run.undecodedCount)}. They were searched raw, so matches may be missing.`)),
    matchCount > records.length && h('p', { key: 'dropped', class: 'aside' },
      `The first ${count(matchCount - records.length)} matches are no longer shown. Narrow the search to see them.`),
    records.length > 0 && recordTable(records, { ...choices, rows: records.length }, {
      isSearch: true, hasTopics: topics.length > 1, actions,
    }));
}

const sum = (topics, value) => topics.reduce((total, topic) => total + value(topic), 0);

function outcome({ state, matchCount }, hasGaps) {
  if (state === 'running') return 'Searching…';
  if (state !== 'finished') return `Search ${state}. The results are incomplete.`;
  if (hasGaps) return 'Search ended. The results are incomplete.';
  return matchCount > 0 ? 'Search complete.' : 'Search complete. No record matches.';
}

function tally({ matchCount, topics, topic }) {
  const searched = sum(topics, (each) => each.searched);
  const found = `${count(matchCount)} ${matchCount === 1 ? 'match' : 'matches'} in`;
  if (topics.length === 1 && topic?.total > searched) return `${found} ${count(searched)} of ${counted(topic.total, 'record')}`;
  const position = topic && topics.length > 1 ? `, at topic ${topics.indexOf(topic) + 1} of ${topics.length}` : '';
  return `${found} ${counted(searched, 'record')}${position}`;
}
