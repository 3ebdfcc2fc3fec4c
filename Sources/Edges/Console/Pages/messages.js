// The message browser: the records of a topic by offset or time.

import { choose, place, question } from './address.js';
import { h } from './dom.js';
import { localTime } from './fields.js';
import { headerName, headersOf, readable, readableHeader } from './payload.js';
import { produceButton, resendButton } from './record-changes.js';
import { exportControls } from './record-export.js';
import { matching, table } from './table.js';
import { count, moment, size } from './text.js';
import { readWide, resetWide } from './wide-topic.js';

const HOUR = 3_600_000;
/** Records of a partition that are asked for together, and partitions whose records are. */
const LIMIT = 50;
const TOGETHER = 32;
/** With more partitions than this, the number is typed. */
const LISTED = 500;

/** Where to begin, and what that is in a request. */
const starts = [
  ['', 'the newest', () => ({ last: 1 })],
  ['oldest', 'the oldest', () => ({ time: 0 })],
  ['offset', 'an offset', (at, partition) => ({ offset: Math.max(at ?? 0, partition.startOffset) })],
  ['time', 'a time', (at) => ({ time: at ?? 0 })],
];

const isWide = (partitions, { partition }) => !partition && partitions.length > TOGETHER;

/** The partitions that are requested one by one. */
function chosen(topic, { partition }) {
  const all = topic?.partitions ?? [];
  if (partition) return all.filter((each) => each.partition === Number(partition));
  return all.length > TOGETHER ? [] : all;
}

export default {
  title: ([name]) => (name ? `Messages in ${name}` : 'Messages'),
  search: 'Search loaded records',
  // An address with a key is a search.
  redirect: ([topic], { key, partition = null, from, at = null }) => topic && key
    && place('search', { topic, partition, key, ...(['offset', 'time'].includes(from) && { [from]: at }) }),
  sources([name], choices, { topic }) {
    if (!name) return { topics: { path: '/api/topics' } };
    const [, , start] = starts.find(([from]) => from === (choices.from ?? '')) ?? starts[0];
    // What somebody reads does not move away.
    const isLive = !choices.from && !choices.open && !choices.still;
    const records = chosen(topic, choices).map((each) => {
      const { partition } = each;
      const query = { topic: name, partition, limit: LIMIT, ...start(choices.at, each) };
      const path = `/api/records?${question(query)}`;
      return [`records ${partition}`, { path, every: Infinity, version: isLive ? each.endOffset : undefined, optional: true }];
    });
    return { topic: { path: `/api/topic?${question({ name })}` }, ...Object.fromEntries(records) };
  },
  view(documents, { parts: [name], choices, writes, live }) {
    const { topic } = documents;
    if (!name || !isWide(topic.partitions, choices)) resetWide();
    if (!name) return topicList(documents.topics, choices);
    const controls = form(topic, choices, writes && produceButton(live, topic, resetWide));
    const actions = writes && ((record) => resendButton(live, record, resetWide));
    if (isWide(topic.partitions, choices)) {
      const { status, records, isComplete } = readWide(topic, choices, LIMIT, byTime(choices));
      return [controls, status, (isComplete || records.length > 0) && recordTable(records, choices, { actions })];
    }
    const shown = chosen(topic, choices);
    const answers = shown.map(({ partition }) => documents[`records ${partition}`]).filter(Boolean);
    return [
      controls,
      answers.length < shown.length && h('p', { class: 'waiting' }, `Reading ${count(shown.length - answers.length)} partitions…`),
      answers.length > 0 && recordTable(answers.flatMap((answer) => answer.records).sort(byTime(choices)), choices, { actions }),
      shown.length === 1 && answers.length === 1 && further(answers[0], shown[0]),
    ];
  },
  leave: resetWide,
};

const topicList = (topics, choices) => table({
  noun: 'topic', rows: topics, choices, key: (topic) => topic.topic,
  columns: [
    { title: 'Topic', value: (topic) => topic.topic, cell: (topic) => h('a', { href: place('messages', topic.topic) }, topic.topic) },
    { title: 'Partitions', isNumber: true, value: (topic) => topic.partitions },
  ],
});

// What to show

function form({ topic, partitions }, choices, produce) {
  const anew = (chosen) => choose({ open: null, rows: null, ...chosen });
  const options = (pairs) => pairs.map(([value, text]) => h('option', { value }, text));
  return h('div', { class: 'choices' },
    h('label', null, 'Partition ', partitions.length > LISTED ? h('input', {
      type: 'number', min: 0, max: partitions.length - 1, value: choices.partition ?? '', placeholder: 'all',
      onchange: ({ target }) => anew({ partition: target.value }),
    }) : h('select', {
      value: choices.partition ?? '',
      onchange: ({ target }) => anew({ partition: target.value }),
    }, options([['', 'all']]), options(partitions.map(({ partition }) => [String(partition), partition])))),
    h('label', null, 'From ', h('select', {
      value: choices.from ?? '',
      onchange: ({ target }) => anew({ from: target.value, at: target.value === 'time' ? Date.now() - HOUR : null }),
    }, options(starts))),
    choices.from === 'offset' && h('input', {
      type: 'number', min: 0, 'aria-label': 'Offset', value: choices.at ?? '0', onchange: ({ target }) => anew({ at: target.value }),
    }),
    choices.from === 'time' && h('input', {
      type: 'datetime-local', step: 1, 'aria-label': 'Time', value: localTime(Number(choices.at)),
      onchange: ({ target }) => target.value && anew({ at: new Date(target.value).getTime() }),
    }),
    h('form', { key: 'key', onsubmit: (event) => searchKey(event, topic) },
      h('label', null, 'Key ', h('input', { type: 'text', name: 'key', spellcheck: 'false', autocomplete: 'off' })),
      ' ', h('button', null, 'Search the topic')),
    !choices.from && !isWide(partitions, choices) && h('label', null, h('input', {
      type: 'checkbox', checked: !choices.still, onchange: ({ target }) => choose({ still: target.checked ? null : 1 }),
    }), ' live'),
    h('a', { href: place('topics', topic) }, 'Topic'),
    produce);
}

function searchKey(event, topic) {
  event.preventDefault();
  location.hash = place('search', { topic, key: event.target.elements.key.value });
}

// What is there

const byTime = ({ from }) => (a, b) => (from ? 1 : -1) * (a.ts - b.ts || a.offset - b.offset);

/** In the results of a search, each offset links to the records that follow it. `actions` returns the buttons of an open record. */
export function recordTable(rows, choices, { isSearch, hasTopics, actions }) {
  const id = (row) => `${hasTopics ? `${row.topic}-` : ''}${row.partition}-${row.offset}`;
  const link = ({ topic, partition, offset }) => h('a', {
    href: place('messages', topic, { partition, from: 'offset', at: offset }),
  }, count(offset));
  const value = (row) => {
    const isOpen = choices.open === id(row);
    return h('button', { class: 'opener', 'aria-expanded': String(isOpen), onclick: () => choose({ open: isOpen ? null : id(row) }) },
      schemaLabel(row.payloadSchemaId, row.payloadError), preview(row.payload, row.valueBase64, 200));
  };
  const columns = [
    { title: 'Time', value: (row) => row.ts, cell: (row) => moment(row.ts, { precise: true }) },
    ...(hasTopics ? [{ title: 'Topic', value: (row) => row.topic }] : []),
    { title: 'Partition', isNumber: true, isMinor: true, value: (row) => row.partition },
    { title: 'Offset', isNumber: true, isMinor: true, value: (row) => row.offset, cell: isSearch && link },
    { title: 'Key', value: (row) => row.key, cell: (row) => [schemaLabel(null, row.keyError), preview(row.key, row.keyBase64, 30)] },
    { title: 'Value', value: (row) => row.payload, cell: value },
  ];
  return [
    exportControls(matching(rows, columns, choices.find)),
    table({ noun: 'record', rows, choices, columns, key: id, detail: (row) => choices.open === id(row) && detail(row, actions) }),
  ];
}

function schemaLabel(id, error) {
  if (error) return h('small', { class: 'bad' }, 'not decoded ');
  return id && h('small', { class: 'aside' }, `schema ${id} `);
}

function schemaNote(id, error) {
  if (error) return h('p', { class: 'wrapped' }, h('span', { class: 'bad' }, 'Not decoded: '), error);
  return id && h('p', { class: 'aside' }, `Decoded with schema ID ${id}.`);
}

function preview(text, base64, length) {
  if (base64) return h('span', { class: 'aside' }, `bytes, ${size(atob(base64).length)}`);
  if (text === null) return h('span', { class: 'aside' }, 'null');
  return h('code', null, text.length > length ? `${text.slice(0, length)}…` : text);
}

function detail(row, actions) {
  const { key, keyBase64, keyByteCount, offset, partition, payload, payloadByteCount, ts, tstype, valueBase64 } = row;
  const line = (name, ...content) => h('div', null, h('dt', null, name), h('dd', null, content));
  const part = (name, { kind, text }, byteCount, note) => line([name, kind !== 'text' && h('p', null, kind)], note, h('pre', null, text),
    byteCount && h('p', null, `Truncated. The full size is ${size(byteCount)}.`));
  return h('dl', { class: 'record' },
    part('Value', readable(payload, valueBase64), payloadByteCount, schemaNote(row.payloadSchemaId, row.payloadError)),
    part('Key', readable(key, keyBase64), keyByteCount, schemaNote(row.keySchemaId, row.keyError)),
    headersOf(row).map(([name, value]) => part(
      `Header ${headerName(name)}${name.byteCount ? '…' : ''}`, readableHeader(value), value.byteCount)),
    line('Position', `partition ${partition}, offset ${offset}`),
    line('Time', moment(ts, { precise: true }), tstype === 'create' ? ', CreateTime' : ', LogAppendTime'),
    actions && line('Actions', actions(row)));
}

/** The way to what lies before and behind, in one partition. */
function further({ records, next, end }, { startOffset }) {
  if (next === null || end === null) return null;
  const first = records[0]?.offset ?? next;
  const go = (text, offset) => h('button', { onclick: () => choose({ from: 'offset', at: offset, open: null, rows: null }) }, text);
  return h('p', { class: 'further' },
    first > startOffset && go('Older', Math.max(startOffset, first - LIMIT)),
    next < end && go('Newer', next),
    h('span', { class: 'aside' }, `Offsets ${count(startOffset)} to ${count(end)} are retained.`));
}
