// The form of a search, and its query as the address holds it.

import { redraw } from './address.js';
import { h } from './dom.js';
import { field, localTime, wholeNumber } from './fields.js';

const SUGGESTIONS = 50;
/** The parameters of `/api/search`, and `minutes` for a start that long before the search. */
const names = [
  'topic', 'partition', 'key', 'text', 'ignoreCase', 'header', 'field', 'readCommitted',
  'minutes', 'time', 'endTime', 'offset', 'endOffset', 'last',
];

const time = { type: 'datetime-local', step: 1 };
const ranges = {
  all: { text: 'All records', fields: [] },
  recent: { text: 'The last minutes', fields: [{ name: 'minutes', label: 'Minutes', value: '60', required: true, ...wholeNumber }] },
  times: {
    text: 'Between two times',
    fields: [{ name: 'time', label: 'From (local time)', ...time }, { name: 'endTime', label: 'Before (local time)', ...time }],
  },
  offsets: {
    text: 'Between two offsets',
    fields: [{ name: 'offset', label: 'From offset', ...wholeNumber }, { name: 'endOffset', label: 'Before offset', ...wholeNumber }],
  },
  newest: {
    text: 'The newest records', fields: [{ name: 'last', label: 'Records per partition', value: '1000', required: true, ...wholeNumber }],
  },
};

export const queryOf = (choices) => Object.fromEntries(names.filter((name) => choices[name]).map((name) => [name, choices[name]]));

/** `draft` keeps the input that shapes the form before it is submitted. `submit` receives the new query. */
export function searchForm(query, draft, topics, submit) {
  const range = draft.range ?? Object.keys(ranges).find((name) => ranges[name].fields.some((each) => each.name in query)) ?? 'all';
  const input = (spec) => {
    const value = query[spec.name] ?? spec.value;
    return field({ required: false, ...spec, value: spec.type === time.type ? localTime(Number(value)) : value ?? '' });
  };
  const flag = (name, label) => h('label', null,
    h('input', { type: 'checkbox', name, value: 'true', checked: query[name] === 'true' }), ` ${label}`);
  const oninput = ({ target }) => {
    draft[target.name] = target.value;
    redraw();
  };
  const onsubmit = (event) => {
    event.preventDefault();
    const values = Object.fromEntries(new FormData(event.target));
    for (const { name } of ranges.times.fields) values[name] &&= String(Math.max(0, new Date(values[name]).getTime()));
    submit(queryOf(values));
  };
  return h('form', { class: 'query', role: 'search', key: 'query', onsubmit },
    h('div', { class: 'fields' },
      input({ name: 'topic', label: 'Topics', placeholder: 'separated by commas', required: true, list: 'topic-names', oninput }),
      input({ name: 'partition', label: 'Partition', placeholder: 'all', ...wholeNumber }),
      field({
        name: 'range', label: 'Range', value: range, oninput, options: Object.entries(ranges).map(([name, { text }]) => [name, text]),
      }),
      ranges[range].fields.map(input)),
    h('div', { class: 'fields' },
      input({ name: 'key', label: 'Key', placeholder: 'the exact key' }),
      input({ name: 'text', label: 'Text', placeholder: 'anywhere in a record' }),
      input({ name: 'header', label: 'Header', placeholder: 'name=value' }),
      input({ name: 'field', label: 'JSON field', placeholder: 'customer.id=42' })),
    h('div', { class: 'choices' },
      h('button', { class: 'main' }, 'Search'), flag('ignoreCase', 'Ignore case in text'), flag('readCommitted', 'Committed records only')),
    suggestions(draft.topic ?? query.topic ?? '', topics));
}

/** Completes the last name of the list. */
function suggestions(typed, topics) {
  const start = typed.search(/[^\s,]*$/);
  const found = topics.filter(({ topic }) => topic.includes(typed.slice(start))).slice(0, SUGGESTIONS);
  return h('datalist', { id: 'topic-names' }, found.map(({ topic }) => h('option', { value: typed.slice(0, start) + topic })));
}
