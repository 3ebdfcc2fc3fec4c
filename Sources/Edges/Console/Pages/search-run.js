// One search: requests its steps topic by topic, and keeps a bounded number of matches.

import { question } from './address.js';
import { ask, pause } from './live.js';
import { few } from './text.js';

/** A search pauses after this many further matches or characters. */
const PAGE = { count: 100, length: 8e6 };
/** Beyond these limits, the matches that were found first are dropped. */
const KEPT = { count: 500, length: 32e6 };
const STEP_COUNT_MAX = 1000;
const STEP_TIMEOUT = 60_000;
const STALL_INTERVAL = 500;

export class SearchRun {
  /** `running`, `paused`, `cancelled`, `failed` or `finished`. */
  state = 'paused';
  records = [];
  matchCount = 0;
  /** The keys and values that were searched as raw bytes, because decoding failed. */
  undecodedCount = 0;
  error = null;
  /** Why the last step read nothing. */
  stall = null;
  #query;
  #changed;
  #order;
  #stop = new AbortController();
  #keptLength = 0;

  /**
   * `query` has the parameters of `/api/search`. `changed` is called after each step. With the comparison `order`, the search never pauses,
   * and keeps the records that sort first.
   */
  constructor(topics, query, changed, order) {
    this.topics = topics.map((name) => ({ name, cursor: null, searched: 0, total: null, skipped: [], error: null, isDone: false }));
    this.#query = query;
    this.#changed = changed;
    this.#order = order;
  }

  /** Undefined at the end. */
  get topic() {
    return this.topics.find((topic) => !topic.isDone);
  }

  cancel() {
    this.#stop.abort();
    if (this.state === 'running') this.state = 'cancelled';
    this.#changed();
  }

  /** Starts, or continues after the last step that succeeded. */
  async resume() {
    if (this.state === 'running') return;
    this.#stop = new AbortController();
    const { signal } = this.#stop;
    Object.assign(this, { state: 'running', error: null });
    const budget = this.#order ? { count: Infinity, length: Infinity } : { ...PAGE };
    try {
      while (this.topic && budget.count > 0 && budget.length > 0) {
        this.#changed();
        if (this.stall) await pause(STALL_INTERVAL, signal);
        await this.#step(this.topic, budget, signal);
      }
      this.state = this.topic ? 'paused' : 'finished';
    } catch (error) {
      if (signal.aborted) return;
      Object.assign(this, { state: 'failed', error: error.isLost ? 'no connection to the node' : error.message });
    }
    this.#changed();
  }

  async #step(topic, budget, signal) {
    const limit = Math.min(budget.count, STEP_COUNT_MAX);
    const query = { ...this.#query, topic: topic.name, limit, ...(topic.cursor && { cursor: topic.cursor }) };
    let step;
    try {
      const options = { signal: AbortSignal.any([signal, AbortSignal.timeout(STEP_TIMEOUT)]) };
      step = JSON.parse(await ask(`/api/search?${question(query)}`, options, STEP_TIMEOUT));
    } catch (error) {
      // A topic that is missing or denied does not stop the search of the others.
      if (this.topics.length === 1 || ![400, 403, 404].includes(error.status)) throw error;
      Object.assign(topic, { error: error.message, isDone: true });
      this.stall = null;
      return;
    }
    signal.throwIfAborted();
    Object.assign(topic, { cursor: step.cursor, isDone: step.cursor === null, total: topic.total ?? step.total });
    topic.searched += step.searched;
    this.undecodedCount += step.undecoded ?? 0;
    topic.skipped.push(...step.skipped);
    this.stall = topic.isDone ? null : step.stall;
    for (const record of step.records) this.#keep(record, budget);
    if (this.#order) this.records.sort(this.#order);
    while (this.records.length > KEPT.count || this.#keptLength > KEPT.length) {
      this.#keptLength -= (this.#order ? this.records.pop() : this.records.shift()).length;
    }
  }

  #keep(record, budget) {
    const { length } = JSON.stringify(record);
    this.records.push({ ...record, length });
    this.matchCount += 1;
    this.#keptLength += length;
    budget.count -= 1;
    budget.length -= length;
  }
}

/** What was not searched, and why. */
export const gaps = ({ error, stall, topics }) => [
  error && `Error: ${error}`,
  stall && `No progress: ${stall}`,
  ...topics.flatMap((topic) => [
    topic.error && `Skipped ${topic.name}: ${topic.error}`,
    topic.skipped.length > 0 && ['Skipped partitions without a leader: ', few(topic.skipped, (number) => `${topic.name}-${number}`, 10)],
  ]),
].filter(Boolean);
