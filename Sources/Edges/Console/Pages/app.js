// The console's frame: finds the page that the address names, follows what it needs, and draws both when something changes.

import { choose, here, place } from './address.js';
import { h, render } from './dom.js';
import { Live } from './live.js';
import { account, loginForm } from './login.js';
import { moment, sentence } from './text.js';
import { visible } from './visible.js';
import acls from './acls.js';
import { broker, brokers } from './brokers.js';
import clients from './clients.js';
import configs from './configs.js';
import events from './events.js';
import group from './group.js';
import groups from './groups.js';
import leaders from './leaders.js';
import messages from './messages.js';
import { mirroredTopic, mirrors } from './mirrors.js';
import moves from './moves.js';
import overview from './overview.js';
import partition from './partition.js';
import partitions from './partitions.js';
import quotas from './quotas.js';
import { subject, subjects } from './schemas.js';
import recordSearch from './search.js';
import topic from './topic.js';
import topics from './topics.js';
import users from './users.js';

/**
 * By the address's first part, and by how many follow. A page has a `title`, names the documents that it needs as `sources`, and its `view`
 * describes what they say; with a `search` it can be searched. `tabs` link to related pages, `redirect` can return another address, and
 * `leave` is called when another page opens.
 */
const pages = {
  '': [overview],
  brokers: [brokers, broker],
  leaders: [leaders],
  partitions: [partitions, , partition],
  topics: [topics, topic],
  messages: [messages, messages],
  search: [recordSearch],
  schemas: [subjects, subject],
  groups: [groups, group],
  clients: [clients],
  mirrors: { 0: mirrors, 2: mirroredTopic },
  security: [users],
  events: [events],
};
/** These are not in the navigation bar. Each names the `section` that it belongs to. */
const subpages = { moves: [moves], acls: [acls], quotas: [quotas], configs: { 2: configs } };
const nowhere = {
  title: () => 'Page not found',
  sources: () => ({}),
  view: () => h('p', null, 'Check the URL, or go to the ', h('a', { href: place() }, 'overview'), '.'),
};

const header = document.getElementById('header');
const main = document.getElementById('main');
const live = new Live(drawSoon);
/** What the console says of itself, once it has answered. */
let about = null;
const aboutSource = { path: '/api/console', every: 60_000 };
let isDue = false;
let shownPage = null;

function drawSoon() {
  if (isDue) return;
  isDue = true;
  requestAnimationFrame(() => {
    isDue = false;
    draw();
  });
}

function drawLogin() {
  live.follow({ about: aboutSource });
  document.title = 'Log in · Apus';
  document.getElementById('dialog').close();
  render(header, h('div', { class: 'bar' }, h('span', { class: 'name' }, 'Apus')));
  render(main, loginForm(about.login, draw));
}

function draw() {
  const before = about?.login?.user;
  about = live.documents.about ?? about;
  // Another tab has logged in, so what this page holds may belong to a different user.
  if (before !== undefined && about.login?.user && about.login.user !== before) return location.reload();
  if (about?.login?.user === null) return drawLogin();
  const { parts: [section = '', ...parts], choices } = here();
  const page = (pages[section] ?? subpages[section])?.[parts.length] ?? nowhere;
  const target = page.redirect?.(parts, choices);
  if (target) return location.replace(target);
  if (page !== shownPage) shownPage?.leave?.();
  shownPage = page;
  const sources = page.sources(parts, choices, live.documents);
  // Every page shows metadata, and must say when that is stale.
  const status = page !== nowhere && { status: { path: '/api/status', every: 2000, ifDenied: null } };
  live.follow({ about: aboutSource, ...status, ...sources });

  const title = page.title(parts, live.documents, live.lostSince || live.errors.status);
  document.title = `${visible(title)} · Apus`;
  render(header, bar(page.section?.(parts) ?? section), connection());
  const isThere = Object.entries(sources).every(([name, source]) => source.optional || name in live.documents);
  const isWaiting = !isThere && pageErrors(sources).length === 0 && !live.lostSince;
  render(main,
    page.tabs && tabs(page.tabs, section),
    troubles(sources),
    h('div', { class: 'head', key: 'head' }, h('h1', null, title), page.search && search(page.search, choices.find)),
    h('div', { key: `${section}/${parts.join('/')}` },
      isThere && page.view(live.documents, { parts, choices, writes: about?.writes, user: about?.login?.user, live }),
      isWaiting && h('p', { class: 'waiting' }, 'Loading…')));
}

const bar = (section) => h('div', { class: 'bar' },
  h('a', { class: 'name', href: place() }, 'Apus'),
  h('nav', { 'aria-label': 'Pages' }, Object.keys(pages).map((name) => h('a', {
    href: name ? place(name) : place(), 'aria-current': name === section && 'page',
  }, sentence(name || 'overview')))),
  h('span', { class: 'where' }, about && [about.node && `node ${about.node}, `, about.version]),
  about?.login && account(about.login));

const tabs = (names, section) => h('nav', { class: 'tabs', key: 'tabs', 'aria-label': 'Related pages' },
  names.map(([name, text]) => h('a', { href: place(name), 'aria-current': name === section && 'page' }, text)));

const connection = () => h('div', { role: 'alert' }, live.lostSince && h('p', { class: 'trouble' },
  h('strong', null, `No connection to ${about?.node ? `node ${about.node}` : 'the console'} since `, moment(live.lostSince), '. '),
  'The data shown may be stale. This page reconnects automatically. You can also open the console on another node.'));

/** A part of a page shows its own error. */
const pageErrors = (sources) => Object.entries(live.errors).filter(([name]) => !sources[name]?.isPart);

function troubles(sources) {
  const messages = pageErrors(sources).map(([name, message]) => (name in live.documents ? `Not up to date: ${message}` : message));
  if (live.documents.status?.stale) {
    messages.unshift('The controller quorum is lost. The topics, leaders and ISRs shown are stale: they are the last known ones.');
  }
  return messages.length > 0 && h('div', { class: 'trouble', role: 'alert', key: 'trouble' },
    [...new Set(messages)].map((message) => h('p', null, message)));
}

const search = (label, value = '') => h('input', {
  type: 'search', 'aria-label': label, placeholder: label, spellcheck: 'false', value,
  oninput: (event) => choose({ find: event.target.value, rows: null }),
});

// The fragment names the page, so the skip link must not change it.
document.querySelector('.skip').addEventListener('click', (event) => {
  event.preventDefault();
  main.focus();
});
addEventListener('choice', drawSoon);
addEventListener('hashchange', () => {
  draw();
  scrollTo(0, 0);
  main.focus({ preventScroll: true });
});
draw();
