// The page is described anew with each change, and only what differs is touched: what is focused, selected or scrolled to stays as it is.
// Text is only ever text. Nothing in the console reads markup, so that no name, key or value can become any.

import { visible, visibleLines } from './visible.js';

const SVG = 'http://www.w3.org/2000/svg';
const svgNames = new Set(['svg', 'path']);
const textAttributes = new Set(['title', 'aria-label', 'aria-valuetext', 'placeholder']);
const textOnlyNames = new Set(['option', 'textarea']);

/** Right-to-left letters would otherwise swap places with the numbers beside them. */
const RIGHT_TO_LEFT = /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]/u;
const isolated = (child) => (
  typeof child === 'string' && RIGHT_TO_LEFT.test(child) ? { name: 'bdi', attributes: { dir: 'ltr' }, children: [child] } : child);

/** What each element was last given, to know what has gone. */
const given = new WeakMap();

/**
 * Describes an element: `h('a', { href: '#/' }, 'Overview')`. Children may be nested arrays; null, undefined and false are left out.
 * `key` tells apart siblings that come, go and move. `on…` are listeners.
 */
export function h(name, attributes, ...children) {
  const present = children.flat(Infinity).filter((child) => child !== null && child !== undefined && child !== false);
  return { name, attributes: attributes ?? {}, children: textOnlyNames.has(name) ? present : present.map(isolated) };
}

/** Makes `parent` contain just these children. */
export function render(parent, ...children) {
  const focused = document.activeElement;
  patchChildren(parent, h('', null, ...children).children);
  // An element that moves loses the focus.
  if (focused !== document.activeElement && focused.isConnected) focused.focus({ preventScroll: true });
}

function patchChildren(parent, wanted) {
  const keys = new Set(wanted.map((child) => child.attributes?.key));
  const keyed = new Map();
  for (const node of [...parent.childNodes]) {
    const key = given.get(node)?.key;
    if (key === undefined) continue;
    if (keys.has(key)) keyed.set(key, node);
    else node.remove();
  }
  let next = parent.firstChild;
  for (const child of wanted) {
    const node = reusable(child, next, keyed) ?? create(child);
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
    patch(node, child);
  }
  while (next) {
    const after = next.nextSibling;
    next.remove();
    next = after;
  }
}

function reusable(child, next, keyed) {
  const key = child.attributes?.key;
  const node = key === undefined ? next : keyed.get(key);
  if (!node || (key === undefined && given.get(node)?.key !== undefined)) return null;
  return node.nodeName.toLowerCase() === (child.name ?? '#text') ? node : null;
}

function create(child) {
  if (!child.name) return document.createTextNode('');
  return svgNames.has(child.name) ? document.createElementNS(SVG, child.name) : document.createElement(child.name);
}

function displayed(text, parent) {
  const line = visible(text);
  // The content of a text area is submitted, so it must not change.
  if (line === text || parent.matches('textarea')) return text;
  return parent.closest('pre') ? visibleLines(text) : line;
}

function patch(node, child) {
  if (!child.name) {
    const text = displayed(String(child), node.parentNode);
    if (node.data !== text) node.data = text;
    return;
  }
  // First the children: a select can only have the value of an option that is there.
  patchChildren(node, child.children);
  const before = given.get(node) ?? {};
  given.set(node, child.attributes);
  for (const name in before) if (!(name in child.attributes)) set(node, name, null);
  for (const [name, value] of Object.entries(child.attributes)) {
    // What somebody is typing is left alone.
    if (name === 'value' || name === 'checked') {
      if (value !== before[name] && value !== node[name]) node[name] = value;
    } else if (value !== before[name]) {
      set(node, name, value);
    }
  }
}

function set(node, name, value) {
  if (name === 'key') return;
  if (name.startsWith('on')) node[name] = value;
  else if (value === null || value === undefined || value === false) node.removeAttribute(name);
  else if (textAttributes.has(name)) node.setAttribute(name, visible(String(value)));
  else node.setAttribute(name, value === true ? '' : value);
}
