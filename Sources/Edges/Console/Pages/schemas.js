// The subjects of the schema registry, their versions, and the difference between two versions.

import { choose, place, question } from './address.js';
import { button } from './changes.js';
import { h } from './dom.js';
import { table } from './table.js';
import { count, counted } from './text.js';

/** The unchanged lines that are shown on each side of a change. */
const CONTEXT = 5;

/** The rows of each response. A table caches its search text by row, so they must outlive a keystroke. */
const subjectRows = new WeakMap();

/** With `latest`, the form starts from that version. */
const registration = (latest) => ({
  name: latest ? 'Register a new version' : 'Register a schema', action: 'schemas',
  text: 'The preview checks whether it is compatible.',
  fields: [
    !latest && { name: 'subject', label: 'Subject', hint: 'TOPIC-value or TOPIC-key' },
    { name: 'schemaType', label: 'Format', options: [...new Set([latest?.schemaType ?? 'AVRO', 'AVRO', 'PROTOBUF', 'JSON'])] },
    { name: 'schema', label: 'Schema', isLong: true, rows: 12, required: true, initial: latest?.text },
    {
      name: 'references', label: 'References', hint: 'Optional. One on each line: NAME=SUBJECT or NAME=SUBJECT:VERSION', isLong: true,
      rows: 2, initial: latest?.references.map((each) => `${each.name}=${each.subject}:${each.version}`).join('\n'),
    },
  ],
  body: (values) => ({ ...values, subject: latest?.subject ?? values.subject.trim() }),
});

export const subjects = {
  title: () => 'Schemas',
  search: 'Search subjects',
  sources: () => ({ registry: { path: '/api/subjects', every: 15_000 } }),
  view({ registry }, { choices, writes, live }) {
    if (!registry.hasRegistry) return noRegistry;
    if (!subjectRows.has(registry)) subjectRows.set(registry, registry.subjects.map((name) => ({ name })));
    const list = table({
      noun: 'subject', rows: subjectRows.get(registry), choices, key: (row) => row.name,
      empty: ['No subject that you may see. To add one, run ', h('code', null, 'apus schema register TOPIC-value FILE'), '.'],
      columns: [{ title: 'Subject', value: (row) => row.name, cell: ({ name }) => h('a', { href: place('schemas', name) }, name) }],
    });
    return [writes && h('div', { class: 'choices', key: 'create' }, button(live, registration())), list];
  },
};

const noRegistry = [
  h('p', { class: 'empty' }, 'This console has no schema registry, so it does not decode records.'),
  h('p', null, 'Set ', h('code', null, 'schema.registry.listener'), ' to run the built-in registry, or ',
    h('code', null, 'console.schema.registry.url'), ' to use another. For ', h('code', null, 'apus console'), ', pass ',
    h('code', null, '--schema-registry'), '.'),
];

const schemaSource = (query) => ({ path: `/api/schema?${question(Object.entries(query).filter(([, value]) => value))}`, every: 15_000 });

export const subject = {
  title: ([name]) => `Subject ${name}`,
  // The selects come from `latest`, so they keep the focus while another version loads.
  sources: ([name], { version, against }) => ({
    latest: schemaSource({ subject: name }),
    ...((version || against) && { chosen: { ...schemaSource({ subject: name, version, against }), optional: true } }),
  }),
  view({ latest, chosen }, { choices, writes, live }) {
    const schema = choices.version || choices.against ? chosen : latest;
    const select = (name, label, fallback) => h('label', null, `${label} `,
      h('select', { name, value: choices[name] ?? '', onchange: ({ target }) => choose({ [name]: target.value }) },
        h('option', { value: '' }, fallback),
        latest.versions.toReversed().map((version) => h('option', { key: version, value: String(version) }, version))));
    return [
      h('div', { class: 'choices' },
        select('version', 'Version', `latest (${latest.version})`),
        latest.versions.length > 1 && select('against', 'Compare with', 'the previous'),
        writes && button(live, registration(latest))),
      schema ? details(schema, choices) : !live.errors.chosen && h('p', { class: 'waiting' }, 'Reading…'),
    ];
  },
};

function details({ version, id, guid, schemaType, compatibility, references, text, against, difference }, choices) {
  const section = (title, ...content) => h('section', { 'aria-label': title }, h('h2', null, title), content);
  return [
    h('p', { class: 'answer' }, h('strong', null, `Schema ID ${id}`), `, ${schemaType}`,
      compatibility && `, compatibility ${compatibility}`),
    guid && h('p', { class: 'aside' }, `GUID ${guid}`),
    difference && section(`Changes from version ${against} to ${version}`, changes(difference)),
    references.length > 0 && section('References', referenceTable(references, choices)),
    section(`Schema of version ${version}`, h('pre', { class: 'schema' }, text)),
  ];
}

const referenceTable = (rows, choices) => table({
  noun: 'reference', rows, choices, key: (row) => row.name,
  columns: [
    { title: 'Name', value: (row) => row.name, cell: (row) => h('div', { class: 'long' }, row.name) },
    {
      title: 'Subject', value: (row) => row.subject,
      cell: (row) => h('a', { href: place('schemas', row.subject, { version: row.version }) }, `${row.subject}, version ${row.version}`),
    },
  ],
});

/** Each line starts with a space, `+` or `-`. A run of lines with the same sign is one element. */
function changes(difference) {
  const [added, removed] = ['+', '-'].map((sign) => difference.filter((line) => line[0] === sign).length);
  if (added + removed === 0) return h('p', { class: 'empty' }, 'Both versions have the same text and references.');
  const runs = [];
  for (const line of difference) {
    if (runs.at(-1)?.[0][0] === line[0]) runs.at(-1).push(line);
    else runs.push([line]);
  }
  return [
    h('p', null, `${counted(added, 'line')} added (+), ${count(removed)} removed (-).`),
    h('pre', { class: 'schema' }, runs.map((lines) => {
      const name = { '+': 'ins', '-': 'del' }[lines[0][0]];
      return name ? h(name, null, lines.join('\n')) : unchanged(lines);
    })),
  ];
}

function unchanged(lines) {
  const hidden = lines.length - 2 * CONTEXT;
  if (hidden < CONTEXT) return h('span', null, lines.join('\n'));
  return [
    h('span', null, lines.slice(0, CONTEXT).join('\n')),
    h('span', { class: 'aside' }, ` … ${counted(hidden, 'unchanged line')}`),
    h('span', null, lines.slice(-CONTEXT).join('\n')),
  ];
}
