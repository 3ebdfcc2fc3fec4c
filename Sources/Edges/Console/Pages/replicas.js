// Who holds a partition: the same signs wherever partitions are shown. Dark leads, pale is in sync, struck through is not.

import { h } from './dom.js';

const names = { leads: 'leader', insync: 'in sync', out: 'out of sync' };

/** In the order of the brokers' numbers, so that rows can be compared. */
export function replicas({ leader, isr, replicas: all }) {
  const role = (broker) => (broker === leader ? 'leads' : isr.includes(broker) ? 'insync' : 'out');
  const roles = all.toSorted((a, b) => a - b).map((broker) => [broker, role(broker)]);
  const text = roles.map(([broker, its]) => `${broker} ${names[its]}`).join(', ') + (leader === null ? ', no leader' : '');
  return h('span', { class: 'replicas', role: 'img', 'aria-label': text, title: text },
    roles.map(([broker, its]) => h('span', { class: its }, broker)),
    leader === null && h('b', null, 'no leader'));
}

export const isShort = (partition) => partition.isr.length < partition.replicas.length;

export const legend = h('p', { class: 'legend' }, Object.entries(names).map(([role, name], index) => [
  h('span', { class: 'replicas', 'aria-hidden': 'true' }, h('span', { class: role }, index + 1)), ` ${name}`,
]));
