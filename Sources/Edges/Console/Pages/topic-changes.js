// The changes to a topic: its configs, its partition count and its records.

import { place } from './address.js';
import { button } from './changes.js';

export const topicButtons = (live, name, partitionCount) => [
  button(live, {
    name: 'Add partitions', action: 'topics/partitions', body: ({ partitions }) => ({ name, partitions }),
    fields: [{
      name: 'partitions', label: 'New partition count', hint: `${name} has ${partitionCount} now.`,
      type: 'number', min: partitionCount + 1, value: String(partitionCount + 1),
    }],
  }),
  button(live, { name: 'Empty the topic', action: 'topics/empty', body: () => ({ name }), isDangerous: true, confirmation: name }),
  button(live, {
    name: 'Delete the topic', action: 'topics/delete', body: () => ({ name }), isDangerous: true, confirmation: name,
    done: () => { location.hash = place('topics'); },
  }),
];

export function configButtons(live, name, { key, value, source, documentation }) {
  const example = key.endsWith('.ms') ? '12h or 7d' : key.endsWith('.bytes') && '512MiB';
  const common = { action: 'topics/configs', subject: key, body: (values) => ({ name, configs: { [key]: values.value ?? null } }) };
  return [
    button(live, {
      ...common, name: 'Change the config', short: 'Edit', text: documentation,
      fields: [{ name: 'value', label: key, value: value ?? '', required: false, hint: example && `Units work too, as in ${example}.` }],
    }),
    source === 'dynamic-topic' && button(live, { ...common, name: 'Remove the override', short: 'Reset' }),
  ];
}
