// Tables that can be searched and sorted. What was chosen is in the address, so the tables of a page share one search.

import { choose } from './address.js';
import { h } from './dom.js';
import { count, counted } from './text.js';

/** Rows that are drawn at first, and that come with each "more": a browser is quick with some hundreds, not with ten thousand. */
const STEP = 200;

/** What a row is searched by, made once for each. */
const searched = new WeakMap();
const collator = new Intl.Collator('en', { numeric: true });

/**
 * `columns`: `{ title, value, cell, isNumber, isMinor }`. A row is sorted and searched by its `value`, and shows it unless `cell` gives
 * something else. Minor columns are left out where there is little room. `key` tells a row from the others; `detail` is what stands below
 * it, or nothing.
 */
export function table({ noun, columns, rows, key, detail, choices, empty = `No ${noun}s.` }) {
  if (rows.length === 0) return h('p', { class: 'empty' }, empty);
  const found = sorted(matching(rows, columns, choices.find), columns, choices.sort);
  const limit = Number(choices.rows) || STEP;
  const all = counted(rows.length, noun);
  return [
    h('div', { class: 'table' }, h('table', null,
      h('caption', null, found.length === rows.length ? all : `${count(found.length)} of ${all}`),
      h('thead', null, h('tr', null, columns.map((column) => heading(column, choices.sort)))),
      h('tbody', null, found.slice(0, limit).map((row) => {
        const below = detail?.(row);
        return [
          h('tr', { key: key(row) }, columns.map((column) => h('td', { class: kind(column) }, shown(row, column)))),
          below && h('tr', { key: `below ${key(row)}` }, h('td', { colspan: columns.length }, below)),
        ];
      })))),
    found.length > limit && h('p', null,
      h('button', { onclick: () => choose({ rows: limit + STEP }) }, `Show ${Math.min(STEP, found.length - limit)} more`),
      ` of ${count(found.length - limit)}. Search covers all rows.`),
  ];
}

/** A column of numbers that `format` shows. A missing one is a dash. */
export const numberColumn = (title, value, format) => ({
  title, isNumber: true, value, cell: (row) => (typeof value(row) === 'number' ? format(value(row), row) : '–'),
});

/** A list with the column of each row's buttons, or an empty list. */
export const actionColumn = (isShown, buttons) => (
  isShown ? [{ title: 'Actions', cell: (row) => h('div', { class: 'actions' }, buttons(row)) }] : []);

const kind = ({ isNumber, isMinor }) => [isNumber && 'number', isMinor && 'minor'].filter(Boolean).join(' ') || null;

function shown(row, { value, cell }) {
  if (cell) return cell(row);
  const own = value(row);
  return typeof own === 'number' ? count(own) : own ?? '–';
}

/** The rows that have all the words of a search in them. */
export function matching(rows, columns, find = '') {
  const parts = find.toLowerCase().split(/\s+/).filter(Boolean);
  if (parts.length === 0) return rows;
  return rows.filter((row) => {
    if (!searched.has(row)) searched.set(row, columns.map((column) => column.value?.(row)).join('\n').toLowerCase());
    return parts.every((part) => searched.get(row).includes(part));
  });
}

function sorted(rows, columns, sort = '') {
  const column = columns.find(({ title }) => title === sort.replace(/^-/, ''));
  if (!column?.value) return rows;
  const direction = sort.startsWith('-') ? -1 : 1;
  const isMissing = (value) => value === null || value === undefined;
  const compare = (a, b) => (typeof a === 'number' ? a - b : collator.compare(a, b));
  // What is not known comes last, whichever way.
  return rows.map((row) => [column.value(row), row])
    .sort(([a], [b]) => (isMissing(a) || isMissing(b) ? isMissing(a) - isMissing(b) : direction * compare(a, b)))
    .map(([, row]) => row);
}

function heading(column, sort) {
  const { title, isNumber } = column;
  if (!column.value) return h('th', { scope: 'col', class: 'aside' }, title);
  const order = sort === title ? 'ascending' : sort === `-${title}` ? 'descending' : null;
  // Of numbers one wants to see the largest first.
  const isNextDescending = order === null ? isNumber : order === 'ascending';
  return h('th', { scope: 'col', class: kind(column), 'aria-sort': order },
    h('button', { onclick: () => choose({ sort: isNextDescending ? `-${title}` : title }) }, title));
}
