// Reads a topic with too many partitions to request each by itself. A search without conditions reads them in groups.

import { redraw } from './address.js';
import { h } from './dom.js';
import { gaps, SearchRun } from './search-run.js';
import { count, counted } from './text.js';

/** The partitions that hold records share this many, within the limits per partition. */
const RECORD_COUNT = 20_000;
/** More than one, because the last offsets can be transaction markers. */
const PER_PARTITION_MIN = 5;

/** `{ id, run, perPartition }` of the topic that is shown. */
let current = null;

/** Stops reading and drops the records. The next `readWide` starts again. */
export function resetWide() {
  current?.run.cancel();
  current = null;
}

/** Returns the first `records` in `order` that have been read so far, and a `status` to show above them. */
export function readWide({ topic, partitions }, { from, at = 0 }, perPartitionMax, order) {
  const id = JSON.stringify([topic, from, at]);
  if (current?.id !== id) {
    resetWide();
    const used = partitions.filter(({ startOffset, endOffset }) => endOffset === null || endOffset > startOffset).length;
    const perPartition = Math.max(PER_PARTITION_MIN, Math.min(perPartitionMax, Math.floor(RECORD_COUNT / used)));
    const start = { oldest: {}, offset: { offset: at }, time: { time: at } }[from] ?? { last: perPartition };
    current = { id, perPartition, run: new SearchRun([topic], { ...start, perPartition }, redraw, order) };
    current.run.resume();
  }
  const { run, perPartition } = current;
  const problems = gaps(run);
  const [all, isRunning] = [counted(partitions.length, 'partition'), run.state === 'running'];
  const outcome = run.state === 'finished' && problems.length === 0 ? `Read all ${all}.` : 'Some partitions were not read.';
  const kept = run.matchCount > run.records.length ? ` The ${from ? 'oldest' : 'newest'} ${count(run.records.length)} are shown.` : '';
  return {
    records: run.records,
    isComplete: run.state === 'finished',
    status: h('div', { key: 'wide' },
      h('div', { class: 'choices' },
        h('button', { onclick: isRunning ? () => run.cancel() : resetWide }, isRunning ? 'Cancel' : 'Read again'),
        h('strong', { role: 'status' }, isRunning ? `Reading ${all}…` : outcome),
        h('span', { class: 'tally' }, `${counted(run.matchCount, 'record')}, at most ${perPartition} per partition.${kept}`)),
      h('div', { role: 'alert' }, problems.map((problem) => h('p', { class: 'trouble' }, problem)))),
  };
}
