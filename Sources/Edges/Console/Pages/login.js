// The login form, and the logout button in the header.

import { h } from './dom.js';
import { change } from './live.js';
import { sentence } from './text.js';

const state = { method: null, failure: null, isBusy: false };

const field = (label, attributes) => h('label', { key: attributes.name }, label,
  h('input', { required: true, spellcheck: 'false', autocapitalize: 'none', ...attributes }));

/** `methods` may hold `password` and `token`. If it is empty, `reason` explains how to get access. */
export function loginForm({ methods, reason }, redraw) {
  if (methods.length === 0) return h('div', { class: 'login' }, h('h1', null, 'Authentication required'), h('p', null, sentence(reason)));
  const method = state.method ?? methods[0];
  const other = methods.find((each) => each !== method);
  const update = (changes) => {
    Object.assign(state, changes);
    redraw();
  };
  return h('form', { class: 'login', key: 'login', onsubmit: (event) => submit(event, update) },
    h('h1', null, 'Log in'),
    h('p', null, 'Use your Kafka credentials. The console has the same permissions as you.'),
    !isSecureContext && h('p', { class: 'trouble' }, 'This connection is not encrypted. Others on the network can read your credentials.'),
    method === 'token' ? field('OAuth access token', { name: 'token', type: 'password', autocomplete: 'off' }) : [
      field('Username', { name: 'username', autocomplete: 'username', autofocus: true }),
      field('Password', { name: 'password', type: 'password', autocomplete: 'current-password' }),
    ],
    h('p', { role: 'alert', class: 'refusal' }, state.failure),
    h('div', { class: 'choices' },
      h('button', { class: 'main', disabled: state.isBusy }, 'Log in'),
      other && h('button', { type: 'button', class: 'link', onclick: () => update({ method: other, failure: null }) }, `Use a ${other}`)));
}

async function submit(event, update) {
  event.preventDefault();
  const values = Object.fromEntries(new FormData(event.target));
  if (values.token) values.token = values.token.trim();
  update({ isBusy: true, failure: null });
  try {
    await change('/api/login', values);
  } catch (error) {
    return update({ isBusy: false, failure: sentence(error.message) });
  }
  // Reloading drops everything that the page holds for the previous user.
  location.reload();
}

export const account = ({ user, methods }) => h('span', { class: 'account' },
  h('bdi', null, user),
  methods.length > 0 && h('button', { onclick: () => change('/api/logout', {}).finally(() => location.reload()) }, 'Log out'));
