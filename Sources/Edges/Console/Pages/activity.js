// The recent throughput, produce latency and lag of the cluster, a broker, a topic or a group.

import { h } from './dom.js';
import { part, partSource } from './parts.js';
import { plot } from './plot.js';
import { byteRate, count, milliseconds, recordRate } from './text.js';

const plots = {
  bytes: { title: 'Throughput', series: [['in', 'bytesInPerSecond'], ['out', 'bytesOutPerSecond']], format: byteRate, base: 1024 },
  records: { title: 'Records', series: [['in', 'recordsInPerSecond']], format: recordRate },
  latency: { title: 'Produce latency', series: [['p50', 'produceP50Ms'], ['p99', 'produceP99Ms']], format: milliseconds },
  lag: { title: 'Lag in records', series: [['total', 'lag']], format: count },
};

export const activitySource = (query) => ({ history: partSource('history', 5000, query) });

export const activity = (live, names = Object.keys(plots)) => part(live, 'history', 'Recent activity', (history) => {
  if (history.points.length === 0) {
    return h('p', { class: 'empty' }, history.intervalMs > 0 ? 'No samples yet.' : 'These brokers keep no history.');
  }
  const most = Math.max(...history.points.map((point) => point.brokers));
  const isPartial = (point) => point.brokers < most;
  return [
    h('div', { class: 'plots' }, names.map((name) => plot(plots[name], history, isPartial))),
    history.points.some(isPartial) && h('p', { class: 'aside' },
      `In the shaded periods, fewer than ${most} brokers contributed, so totals can be too low. A restart clears a broker's history.`),
  ];
});
