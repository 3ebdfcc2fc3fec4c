// The parts of a page that load and fail on their own, such as one that the user's ACLs deny.

import { question } from './address.js';
import { h } from './dom.js';

/** A source that the page does not wait for. The page must show its errors, with `part` or `notes`. */
export const partSource = (route, every, query) => ({
  path: `/api/${route}${query ? `?${question(query)}` : ''}`, every, optional: true, isPart: true,
});

/** The error and the warnings of the source `name`. */
export function notes({ documents, errors }, name, subject) {
  const error = errors[name] && `Cannot ${name in documents ? 'update' : 'show'} ${subject}: ${errors[name]}`;
  const warnings = documents[name]?.warnings ?? [];
  const lines = [error, ...warnings.slice(0, 3).map((text) => `Warning: ${text}`), warnings.length > 3 && `${warnings.length - 3} more.`];
  return h('div', { key: `notes ${name}`, class: 'notes' }, lines.filter(Boolean).map((line) => h('p', null, line)));
}

/** A section that shows the document `name` with `view`, or why it is missing. */
export function part(live, name, title, view) {
  const isLoaded = name in live.documents;
  return h('section', { key: name, 'aria-label': title },
    h('h2', null, title),
    notes(live, name, 'this'),
    isLoaded ? view(live.documents[name]) : !live.errors[name] && h('p', { class: 'waiting' }, 'Reading…'));
}
