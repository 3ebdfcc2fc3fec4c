// The client quotas.

import { button } from './changes.js';
import { h } from './dom.js';
import { actionColumn, table } from './table.js';
import { byteRate, count } from './text.js';
import { securityTabs } from './users.js';

const entityLabels = { user: 'User', 'client-id': 'Client ID', ip: 'IP address' };
const scopes = [['user', 'A user'], ['client-id', 'A client ID'], ['user,client-id', 'A client ID of one user'], ['ip', 'An IP address']];
const kinds = {
  producer_byte_rate: { hint: 'Bytes per second, such as 10MiB.', format: byteRate },
  consumer_byte_rate: { hint: 'Bytes per second.', format: byteRate },
  request_percentage: { hint: 'Percent of one thread\'s time.', format: (value) => `${count(value)}%` },
  controller_mutation_rate: { hint: 'Partitions created or deleted per second.' },
  connection_creation_rate: { hint: 'New connections per second.' },
};

const entityText = ({ entity }) => Object.entries(entity).map(([type, name]) => `${type}=${name ?? '<default>'}`).join(', ');
const limits = ({ quotas }) => Object.entries(quotas).map(([name, value]) => h('div', null,
  `${name} `, h('strong', null, kinds[name].format?.(value) ?? `${count(value)}/s`)));

export default {
  title: () => 'Quotas',
  section: () => 'security',
  tabs: securityTabs,
  search: 'Search quotas',
  sources: () => ({ quotas: { path: '/api/quotas', every: 5000 } }),
  view: ({ quotas }, { choices, writes, live }) => [
    writes && h('div', { class: 'choices' }, create(live)),
    table({
      noun: 'quota', rows: quotas, choices, key: (row) => JSON.stringify(row.entity),
      columns: [
        { title: 'Entity', value: entityText },
        { title: 'Limits per broker', value: (row) => Object.keys(row.quotas).join(' '), cell: limits },
        ...actionColumn(writes, (row) => buttons(live, row)),
      ],
    }),
  ],
};

const limitFields = (isIP, quotas = {}) => Object.entries(kinds).filter(([name]) => (name === 'connection_creation_rate') === isIP)
  .map(([name, { hint }]) => ({ name, label: name, hint, required: false, placeholder: 'not set', value: String(quotas[name] ?? '') }));

/** Has only the limits that change. An empty one is deleted. */
function request({ entity, quotas = {} }, values) {
  const changed = Object.keys(kinds).filter((name) => (values[name] ?? '') !== String(quotas[name] ?? ''));
  if (changed.length === 0) throw new Error('Set or change at least one limit.');
  return { entity, quotas: Object.fromEntries(changed.map((name) => [name, values[name]?.trim() || null])) };
}

const create = (live) => button(live, {
  name: 'Set a quota', action: 'quotas',
  fields: ({ scope = 'user' }) => [
    { name: 'scope', label: 'Applies to', options: scopes },
    ...scope.split(',').map((name) => ({ name, label: entityLabels[name], required: false, hint: 'Leave it empty to set the default.' })),
    ...limitFields(scope === 'ip'),
  ],
  body: (values) => request({ entity: Object.fromEntries(values.scope.split(',').map((type) => [type, values[type] || null])) }, values),
});

function buttons(live, row) {
  const common = { action: 'quotas', subject: entityText(row), text: entityText(row), body: (values) => request(row, values) };
  return [
    button(live, { ...common, name: 'Change the quota', short: 'Edit', fields: limitFields('ip' in row.entity, row.quotas) }),
    button(live, { ...common, name: 'Delete the quota', short: 'Delete', isDangerous: true }),
  ];
}
