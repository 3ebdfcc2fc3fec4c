// The SCRAM users.

import { place } from './address.js';
import { button } from './changes.js';
import { h } from './dom.js';
import { actionColumn, table } from './table.js';

export const securityTabs = [['security', 'Users'], ['acls', 'ACLs'], ['quotas', 'Quotas']];

const passwordFields = [
  { name: 'password', label: 'Password', type: 'password', autocomplete: 'new-password' },
  { name: 'repeated', label: 'Repeat the password', type: 'password', autocomplete: 'new-password' },
];

function credentials({ name, password, repeated }) {
  if (password !== repeated) throw new Error('The passwords differ.');
  return { name, password };
}

export default {
  title: () => 'Users',
  tabs: securityTabs,
  search: 'Search users',
  sources: () => ({ users: { path: '/api/users', every: 5000 } }),
  view: ({ users }, { choices, writes, live, user }) => [
    h('div', { class: 'choices' },
      writes && button(live, {
        name: 'Create a user', action: 'users', fields: [{ name: 'name', label: 'Name' }, ...passwordFields], body: credentials,
      }),
      h('span', { class: 'aside' }, 'Only SCRAM users are listed.')),
    table({
      noun: 'user', rows: [...Map.groupBy(users, (each) => each.name)], choices, key: ([name]) => name,
      columns: [
        { title: 'User', value: ([name]) => name, cell: ([name]) => [name, name === user && h('span', { class: 'aside' }, ' (you)')] },
        { title: 'Mechanisms', isMinor: true, value: ([, own]) => own.map((each) => each.mechanism).join(', ') },
        { title: 'Access', value: () => '', cell: ([name]) => h('a', { href: place('acls', { find: `User:${name}` }) }, 'ACLs') },
        ...actionColumn(writes, ([name]) => buttons(live, name, name === user)),
      ],
    }),
  ],
};

const buttons = (live, name, isOwn) => [
  button(live, {
    name: 'Change the password', short: 'Change password', subject: `of ${name}`, action: 'users/password',
    text: `Sets a new password for ${name}.`, fields: passwordFields, body: (values) => credentials({ ...values, name }),
    warning: () => isOwn && 'This is your own login. You will have to log in again with the new password.',
  }),
  button(live, {
    name: 'Delete the user', short: 'Delete', subject: name, action: 'users/delete', isDangerous: true, body: () => ({ name }),
    warning: () => isOwn && 'This is your own login. You will be logged out, and cannot log in with it again.',
  }),
];
