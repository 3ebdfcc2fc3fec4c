// The changes to a group: resetting and deleting its offsets, and deleting it.

import { place } from './address.js';
import { button } from './changes.js';
import { localTime, wholeNumber } from './fields.js';

const HOUR = 3_600_000;
const targets = [
  ['earliest', 'The earliest offset'], ['latest', 'The latest offset'], ['time', 'A time'], ['offset', 'An offset'],
  ['shift', 'The current offset, shifted'],
];

export function groupButtons(live, { name, offsets }) {
  const topics = [...new Set(offsets.map((each) => each.topic))];
  const scopeFields = ({ topic }) => [
    { name: 'topic', label: 'Topic', options: topics.length > 0 && [['', 'All topics of the group'], ...topics] },
    topic && { name: 'partition', label: 'Partition', placeholder: 'all', required: false, ...wholeNumber },
  ];
  const scope = ({ topic, partition }) => ({ name, topic: topic || null, partition: partition || null });
  const targetFields = {
    time: { name: 'time', label: 'Local time', type: 'datetime-local', step: 1, value: localTime(Date.now() - HOUR) },
    offset: { name: 'offset', label: 'Offset', ...wholeNumber },
    shift: { name: 'shift', label: 'Shift by', pattern: '[+\\-]?\\d+', hint: '1 skips a record in each partition. -1 reads one again.' },
  };
  return [
    button(live, {
      name: 'Reset offsets', action: 'groups/reset-offsets', text: 'All consumers of the group must be stopped.',
      fields: (values) => [...scopeFields(values), { name: 'to', label: 'Reset to', options: targets }, targetFields[values.to]],
      body: ({ to, ...values }) => ({ ...scope(values), to, value: to === 'time' ? new Date(values.time).getTime() : values[to] }),
    }),
    button(live, { name: 'Delete offsets', action: 'groups/delete-offsets', isDangerous: true, fields: scopeFields, body: scope }),
    button(live, {
      name: 'Delete the group', action: 'groups/delete', isDangerous: true, body: () => ({ name }),
      done: () => { location.hash = place('groups'); },
    }),
  ];
}
