// Saves the records of a table as a file. Truncated records are first read in full; if one cannot be, nothing is saved.

import { question, redraw } from './address.js';
import { h } from './dom.js';
import { ask } from './live.js';
import { headersOf } from './payload.js';
import { identity } from './record-changes.js';
import { count, counted, size } from './text.js';
import { visible } from './visible.js';

const BYTE_COUNT_MAX = 128 << 20;
const TIMEOUT = 30_000;

/** `{ stop, isRunning, status, error }` of this page's last export. */
let current = null;

function cancel() {
  current?.stop.abort();
  current = null;
  redraw();
}
addEventListener('hashchange', cancel);

/** The stored bytes, in the form that `apus produce --json` reads. */
function jsonLine(record) {
  const { topic, partition, offset, tstype, ts } = record;
  const part = (name, base64) => (base64 === undefined ? { [name]: record[name] } : { [`${name}Base64`]: base64 });
  return `${visible(JSON.stringify({
    topic, partition, offset, tstype, ts, ...part('headers', record.headersBase64),
    ...part('key', record.keyEncoded ?? record.keyBase64), ...part('payload', record.payloadEncoded ?? record.valueBase64),
  }))}\n`;
}

/** A spreadsheet that splits at semicolons starts a cell after each one, even between these quotes. */
const FORMULA = /(^|;)(?=[\s"]*[=+\-@＝＋－＠])/g;
const cell = (value) => `"${visible(String(value ?? '')).replace(FORMULA, "$1'").replaceAll('"', '""')}"`;

function csvLine(record) {
  const { topic, partition, offset, ts } = record;
  const part = (text, base64) => (base64 ? [base64, 'base64'] : [text, text === null ? 'null' : 'text']);
  const headers = headersOf(record).map((pair) => pair.map(({ text, base64 }) => (base64 ? { base64 } : text)));
  return `${[
    topic, partition, offset, ts < 0 ? null : new Date(ts).toJSON(), ...part(record.key, record.keyBase64),
    ...part(record.payload, record.valueBase64), JSON.stringify(headers),
  ].map(cell).join(',')}\r\n`;
}

const formats = [
  { name: 'JSON lines', extension: 'jsonl', type: 'application/jsonl', head: '', line: jsonLine },
  {
    name: 'CSV', extension: 'csv', type: 'text/csv', line: csvLine,
    // Excel needs the byte order mark to read UTF-8.
    head: '\ufefftopic,partition,offset,time,key,key_format,value,value_format,headers\r\n',
  },
];

async function whole(record, signal) {
  const isCut = (name) => record[`${name}ByteCount`] || (record[`${name}SchemaId`] && record[`${name}Encoded`] === undefined);
  if (!isCut('key') && !isCut('payload') && !record.headersByteCounts) return record;
  const options = { signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT)]) };
  return JSON.parse(await ask(`/api/record?${question(identity(record))}`, options, TIMEOUT));
}

async function save(rows, { extension, type, head, line }) {
  if (current?.isRunning) return;
  const state = { stop: new AbortController(), isRunning: true };
  current = state;
  // In log order, so that producing the file leaves each key with its newest value.
  const records = rows.toSorted((a, b) => a.topic.localeCompare(b.topic) || a.partition - b.partition || a.offset - b.offset);
  const lines = [];
  let byteCount = 0;
  try {
    for (const record of records) {
      state.status = `Exporting record ${count(lines.length + 1)} of ${count(records.length)}…`;
      redraw();
      lines.push(new TextEncoder().encode(line(await whole(record, state.stop.signal))));
      byteCount += lines.at(-1).length;
      if (byteCount > BYTE_COUNT_MAX) throw new Error(`the file would exceed ${size(BYTE_COUNT_MAX)}; use 'apus consume --json'`);
    }
    const name = records[0].topic === records.at(-1).topic ? records[0].topic : 'records';
    const href = URL.createObjectURL(new Blob([head, ...lines], { type }));
    Object.assign(document.createElement('a'), { href, download: `${name}.${extension}` }).click();
    setTimeout(() => URL.revokeObjectURL(href), TIMEOUT);
    state.status = `Exported ${counted(records.length, 'record')}.`;
  } catch (error) {
    Object.assign(state, { status: null, error: `Nothing was exported: ${error.isLost ? 'no connection to the node' : error.message}` });
  }
  state.isRunning = false;
  redraw();
}

export const exportControls = (rows) => rows.length > 0 && h('div', { key: 'export', class: 'actions export' },
  formats.map((format) => h('button', {
    'aria-disabled': current?.isRunning && 'true', onclick: () => save(rows, format),
  }, `Export ${format.name}`)),
  h('span', { 'aria-live': 'polite', class: current?.error ? 'bad' : 'aside' }, current?.error ?? current?.status),
  current?.isRunning && h('button', { onclick: cancel }, 'Cancel the export'));
