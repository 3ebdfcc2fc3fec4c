// Times, durations, sizes and numbers as people read them.

import { h } from './dom.js';

const clock = new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit', second: '2-digit' });
const day = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' });
const grouped = new Intl.NumberFormat('en');

export const count = (number) => grouped.format(number);

/** `1 partition`, `2,000 partitions`. */
export const counted = (number, noun) => `${count(number)} ${noun}${number === 1 ? '' : 's'}`;

/** `350 ms`, `2.5 s`, `4 min`, `3 h`, as the command line has it. */
export function duration(milliseconds) {
  if (milliseconds <= 0) return '0 s';
  if (milliseconds < 1000) return `${Math.round(milliseconds)} ms`;
  if (milliseconds < 10_000) return `${(milliseconds / 1000).toFixed(1)} s`;
  if (milliseconds < 120_000) return `${Math.floor(milliseconds / 1000)} s`;
  if (milliseconds < 7_200_000) return `${Math.floor(milliseconds / 60_000)} min`;
  if (milliseconds < 172_800_000) return `${Math.floor(milliseconds / 3_600_000)} h`;
  return `${Math.floor(milliseconds / 86_400_000)} days`;
}

export function ago(time) {
  const elapsed = Math.max(0, Date.now() - time);
  return `${elapsed < 10_000 ? `${Math.floor(elapsed / 1000)} s` : duration(elapsed)} ago`;
}

export function size(bytes) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  const unit = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const amount = bytes / 1024 ** unit;
  return `${unit === 0 || amount >= 100 ? Math.round(amount) : amount.toPrecision(3)} ${units[unit]}`;
}

const rounded = (number) => count(number >= 100 ? Math.round(number) : Number(number.toPrecision(number >= 10 ? 3 : 2)));
export const byteRate = (bytes) => `${size(bytes)}/s`;
export const recordRate = (records) => `${rounded(records)}/s`;
export const milliseconds = (number) => `${rounded(number)} ms`;

export const percentBar = (percent, label) => h('span', { class: 'percent' },
  h('progress', { max: 100, value: String(percent), 'aria-label': label }), h('span', null, `${Math.floor(percent)}%`));

/** `a, b, c and 7 more`. */
export const few = (items, show, limit = 3) => [
  items.slice(0, limit).map((item, index) => [index > 0 && ', ', show(item)]),
  items.length > limit && ` and ${count(items.length - limit)} more`,
];

/** The value as it was set, and what it means. */
export function configValue([config, value]) {
  const number = Number.isSafeInteger(Number(value)) ? Number(value) : 0;
  const meaning = !(number > 0) ? null : config.endsWith('.ms') ? duration(number) : config.endsWith('.bytes') ? size(number) : null;
  return [value, meaning && h('span', { class: 'aside' }, ` ${meaning}`)];
}

/** A moment in the reader's own zone, in UTC on hover. */
export function moment(milliseconds, { precise = false } = {}) {
  const [date, now] = [new Date(milliseconds), new Date()];
  if (Number.isNaN(date.getTime())) return String(milliseconds);
  const isThisYear = date.getFullYear() === now.getFullYear();
  const parts = [date.toDateString() !== now.toDateString() && day.format(date), !isThisYear && date.getFullYear(), clock.format(date)];
  const fraction = precise ? `.${String(date.getMilliseconds()).padStart(3, '0')}` : '';
  const utc = date.toISOString();
  return h('time', { datetime: utc, title: utc.replace('T', ' ').replace('Z', ' UTC') }, parts.filter(Boolean).join(' ') + fraction);
}

/** `brokerFenced` as `broker fenced`. */
export const words = (name) => name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`).replace(/\bisr\b/, 'ISR');

/** What the cluster tells for terminals as a sentence: with a capital letter, unless it begins with a name. */
export const sentence = (text) => text.replaceAll(' -> ', ' → ')
  .replace(/^[a-z]+(?=[\s:]|$)/, (word) => word.charAt(0).toUpperCase() + word.slice(1));
