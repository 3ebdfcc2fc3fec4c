// The dialogs that append a record: a new one, or a copy of a stored one.

import { button } from './changes.js';

const encodingHint = (subject) => `If the subject ${subject} exists, enter JSON. The latest schema encodes it.`;

/** Turns lines of `NAME=VALUE` into alternating names and values. */
const parseHeaders = (text) => text.split('\n').flatMap((line, index) => {
  if (line.trim() === '') return [];
  const [name, ...value] = line.split('=');
  if (name === '' || name.includes(': ')) throw new Error(`Line ${index + 1} of the headers must be NAME=VALUE, or NAME for a null value.`);
  return [name, value.length > 0 ? value.join('=') : null];
});

export const produceButton = (live, { topic, partitions }, done) => button(live, {
  name: 'Produce a message', path: '/api/records', done,
  text: `Appends one record to ${topic}. All consumers of the topic can read it. This cannot be undone.`,
  fields: ({ tombstone }) => [
    { name: 'partition', label: 'Partition (default: chosen by key)', type: 'number', min: 0, max: partitions.length - 1, required: false },
    { name: 'key', label: tombstone ? 'Key' : 'Key (optional)', required: Boolean(tombstone), hint: encodingHint(`${topic}-key`) },
    {
      name: 'tombstone', label: 'Type', options: [['', 'Record with a value'], ['true', 'Tombstone (null value)']],
      hint: tombstone ? 'In a compacted topic, a tombstone deletes the key.' : null,
    },
    !tombstone && { name: 'value', label: 'Value', isLong: true, hint: encodingHint(`${topic}-value`) },
    { name: 'headers', label: 'Headers (optional)', isLong: true, rows: 2, hint: 'One NAME=VALUE per line. NAME alone has a null value.' },
  ],
  body: ({ partition, key, value = null, headers }) => ({
    topic, partition: partition === '' ? null : partition, key: key || null, value, headers: parseHeaders(headers),
  }),
});

/** Identifies a stored record to the node. A timestamp that JavaScript has rounded would never match. */
export const identity = ({ topic, partition, offset, ts }) => ({ topic, partition, offset, ...(Number.isSafeInteger(ts) && { ts }) });

export const resendButton = (live, record, done) => button(live, {
  name: 'Resend', action: 'records/resend', done,
  fields: [
    { name: 'toTopic', label: 'To topic', value: record.topic },
    {
      name: 'toPartition', label: 'To partition (optional)', type: 'number', min: 0, required: false,
      hint: 'By default, the same partition. In another topic, the key chooses it.',
    },
  ],
  body: ({ toTopic, toPartition }) => ({ ...identity(record), toTopic, toPartition: toPartition === '' ? null : toPartition }),
});
