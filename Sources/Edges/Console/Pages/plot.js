// A line plot over time. The pointer or the arrow keys select a sample, and the legend shows its values.

import { redraw } from './address.js';
import { h } from './dom.js';
import { moment } from './text.js';

/** The side of the SVG's coordinate system. The style sheet stretches it. */
const SIDE = 1000;
const steps = { ArrowLeft: -1, ArrowDown: -1, ArrowRight: 1, ArrowUp: 1, PageDown: -10, PageUp: 10, Home: -Infinity, End: Infinity };

/** All plots share the selected time. Null follows the newest sample. */
let selectedTime = null;

function select(time) {
  if (time === selectedTime) return;
  selectedTime = time;
  redraw();
}
addEventListener('hashchange', () => select(null));

/** `series` are pairs of a name and a member of the points. `base` is 1024 for bytes. The samples that are `isPartial` are shaded. */
export function plot({ title, series, format, base = 1000 }, { points, intervalMs }, isPartial) {
  const [first, last] = [points[0].time, points.at(-1).time];
  const top = axisTop(Math.max(...points.flatMap((point) => series.map(([, member]) => point[member] ?? 0))), base);
  const x = (time) => Math.round(SIDE * Math.min(1, Math.max(0, (time - first) / Math.max(1, last - first))));
  const y = (value) => Math.round(SIDE * (1 - value / top));
  const point = nearest(points, selectedTime ?? last);
  const values = series.map(([name, member]) => `${name} ${point[member] === null ? 'no data' : format(point[member])}`);
  const shades = points.filter(isPartial).map(({ time }) => `M${x(time - intervalMs / 2)} 0v${SIDE}H${x(time + intervalMs / 2)}V0z`);
  const spoken = [new Date(point.time).toLocaleTimeString('en-GB'), ...values, ...(isPartial(point) ? ['some brokers missing'] : [])];
  return h('figure', { class: 'plot', key: title },
    h('figcaption', null,
      h('div', null, h('strong', null, title), moment(point.time)),
      values.map((text, index) => h('span', { class: `series-${index}` }, text))),
    h('div', { class: 'y-axis', 'aria-hidden': 'true' }, [top, top / 2, 0].map((value) => h('span', null, format(value)))),
    h('div', { ...slider(points, point), 'aria-label': title, 'aria-valuetext': spoken.join(', ') },
      h('svg', { viewBox: `0 0 ${SIDE} ${SIDE}`, preserveAspectRatio: 'none', 'aria-hidden': 'true' },
        h('path', { class: 'partial', d: shades.join('') }),
        h('path', { class: 'grid', d: [0, SIDE / 2, SIDE].map((level) => `M0 ${level}h${SIDE}`).join('') }),
        series.map(([, member], index) => h('path', { class: `line series-${index}`, d: line(points, member, intervalMs, x, y) })),
        selectedTime !== null && h('path', { class: 'cursor', d: `M${x(point.time)} 0v${SIDE}` }))),
    h('div', { class: 'x-axis', 'aria-hidden': 'true' }, [first, (first + last) / 2, last].map((time) => moment(time))));
}

/** A round number of at least `largest`, whose half is whole. */
function axisTop(largest, base) {
  let unit = 1;
  while (largest > unit * base) unit *= base;
  return unit * [2, 4, 6, 10, 20, 30, 40, 60, 100, 200, 300, 400, 600, base].find((step) => step * unit >= largest);
}

/** A null or a missing sample leaves a gap. A sample between two gaps is a dot. */
function line(points, member, intervalMs, x, y) {
  return points.filter((point) => point[member] !== null).map((point, index, known) => {
    const position = `${x(point.time)} ${y(point[member])}`;
    return index > 0 && point.time - known[index - 1].time <= intervalMs ? `L${position}` : `M${position}h0.01`;
  }).join('');
}

const nearest = (points, time) => points.reduce((best, each) => (Math.abs(each.time - time) < Math.abs(best.time - time) ? each : best));

function slider(points, point) {
  const [first, last] = [points[0].time, points.at(-1).time];
  return {
    role: 'slider', tabindex: 0, 'aria-valuemin': 0, 'aria-valuemax': points.length - 1, 'aria-valuenow': points.indexOf(point),
    onkeydown(event) {
      if (!(event.key in steps) || event.altKey || event.metaKey || event.ctrlKey) return;
      event.preventDefault();
      const index = points.indexOf(nearest(points, selectedTime ?? last)) + steps[event.key];
      select(points[Math.max(0, index)]?.time ?? null);
    },
    onpointermove({ clientX, currentTarget }) {
      const { left, width } = currentTarget.getBoundingClientRect();
      select(nearest(points, first + (last - first) * (clientX - left) / width).time);
    },
    onpointerleave: () => select(null),
    onblur: ({ relatedTarget }) => relatedTarget?.role === 'slider' || select(null),
  };
}
