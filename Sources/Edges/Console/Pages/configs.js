// The effective configs of a topic, a broker or a group, with their sources.

import { choose, place, question } from './address.js';
import { h } from './dom.js';
import { actionColumn, table } from './table.js';
import { configValue } from './text.js';
import { configButtons } from './topic-changes.js';

/** In order of precedence. */
const sources = {
  'dynamic-topic': 'topic override', dynamic: 'override', 'dynamic-broker': 'broker override', 'dynamic-default': 'cluster default',
  static: 'static broker config', default: 'default',
};
const rank = (config) => Object.keys(sources).indexOf(config.source);

export default {
  title: ([kind, name]) => `Configs of ${kind} ${name}`,
  section: ([kind]) => `${kind}s`,
  search: 'Search configs',
  sources: ([kind, name]) => ({ configs: { path: `/api/configs?${question({ [kind]: name })}`, every: 5000 } }),
  view: ({ configs }, { parts: [kind, name], choices, writes, live }) => [
    h('div', { class: 'choices' },
      h('a', { href: place(`${kind}s`, name) }, `Back to the ${kind}`),
      h('label', null, h('input', {
        type: 'checkbox', checked: Boolean(choices.set), onchange: ({ target }) => choose({ set: target.checked ? 1 : null }),
      }), ' Hide defaults')),
    table({
      noun: 'config', choices, key: (config) => config.key, empty: 'All configs have their defaults.',
      rows: configs.filter((config) => !choices.set || config.source !== 'default').sort((a, b) => rank(a) - rank(b)),
      detail: (config) => choices.open === config.key && h('div', { class: 'explanation' }, explanation(config)),
      columns: [
        { title: 'Config', value: (config) => config.key, cell: ({ key }) => opener(key, choices.open === key) },
        { title: 'Value', value: (config) => config.value, cell: shownValue },
        {
          title: 'Source', value: ({ source }) => sources[source],
          cell: ({ source }) => h(source === 'default' ? 'span' : 'strong', { class: 'source' }, sources[source]),
        },
        ...actionColumn(writes && kind === 'topic', (config) => !config.readOnly && configButtons(live, name, config)),
      ],
    }),
  ],
};

const opener = (key, isOpen) => h('button', {
  class: 'opener config', 'aria-expanded': String(isOpen), onclick: () => choose({ open: isOpen ? null : key }),
}, key.split(/(?<=\.)/).map((word) => [word, h('wbr')]));

function shownValue({ key, value, sensitive }) {
  if (sensitive || !value) return h('span', { class: 'aside' }, sensitive ? 'hidden' : value === null ? 'not set' : 'empty');
  return h('div', { class: 'long' }, configValue([key, value]));
}

const explanation = ({ documentation, inherited, readOnly, sensitive }) => [
  documentation ?? 'No description.',
  readOnly && ' It cannot be changed at run time.',
  inherited && !sensitive && [' It overrides ', h('code', null, `${inherited.key}=${inherited.value ?? ''}`), '.'],
];
