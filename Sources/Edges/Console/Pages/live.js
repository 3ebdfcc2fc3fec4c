// Asks for what the shown page needs, again and again while somebody can see it.

const SECOND = 1000;
const PATIENCE = 15 * SECOND;
/** Brokers log every denial, so a denied request is repeated rarely. */
const DENIED_INTERVAL = 30 * SECOND;

/** One answer as text. Throws an error that says what, why and what next; its `isLost` says that nothing answers at all. */
export async function ask(path, options = {}, timeout = PATIENCE) {
  let response;
  try {
    response = await fetch(path, options);
  } catch (error) {
    if (error.name === 'TimeoutError') throw new Error(`${path} timed out after ${timeout / SECOND} s`);
    throw Object.assign(error, { isLost: error.name === 'TypeError' });
  }
  const text = await response.text();
  if (response.ok) return text;
  let message;
  try {
    message = JSON.parse(text).error;
  } catch {
    // Something between here and the node answered.
  }
  throw Object.assign(new Error(message ?? `${path} returned ${response.status} ${response.statusText}`), { status: response.status });
}

/** Has something changed. Only a console with `console.writes.enable` does so. */
export async function change(path, body) {
  const headers = { 'Content-Type': 'application/json', 'X-Apus-Console': '1' };
  return JSON.parse(await ask(path, { method: 'POST', headers, body: JSON.stringify(body) }));
}

export const pause = (milliseconds, signal) => new Promise((resolve) => {
  const timer = setTimeout(resolve, Math.min(milliseconds, 2 ** 31 - 1));
  signal.addEventListener('abort', () => { clearTimeout(timer); resolve(); }, { once: true });
});

export class Live {
  /** By name, as they were last answered. */
  documents = {};
  /** By name: why there is nothing newer. */
  errors = {};
  /** Since when nothing answers at all; null while something does. */
  lostSince = null;
  #loops = new Map();
  #changed;

  /** `changed` hears of every answer. */
  constructor(changed) {
    this.#changed = changed;
    document.addEventListener('visibilitychange', () => {
      for (const loop of this.#loops.values()) this.#restart(loop);
    });
  }

  /**
   * Follows these documents and no others: `{ name: { path, every, news, version } }`. `every` is in milliseconds, a second if not given.
   * With `news` a document is only asked for when something has happened in the cluster, and at once when its `version` is another.
   */
  follow(sources) {
    for (const [name, loop] of this.#loops) {
      const { path, every = SECOND, version = loop.version } = sources[name] ?? {};
      if (path === loop.path) {
        const isOld = version !== loop.version;
        Object.assign(loop, { every, version });
        if (isOld) this.#restart(loop);
      } else {
        loop.stop.abort();
        this.#loops.delete(name);
        delete this.documents[name];
        delete this.errors[name];
      }
    }
    for (const [name, source] of Object.entries(sources)) {
      if (this.#loops.has(name)) continue;
      const loop = { name, every: SECOND, stop: new AbortController(), ...source };
      this.#loops.set(name, loop);
      this.#restart(loop);
    }
  }

  /** Asks for everything at once: something was changed from here. */
  refresh() {
    for (const loop of this.#loops.values()) this.#restart(loop);
  }

  async #restart(loop) {
    loop.stop.abort();
    if (document.hidden) return;
    loop.stop = new AbortController();
    const { signal } = loop.stop;
    loop.newest = null;
    while (!signal.aborted) {
      const began = performance.now();
      let { every } = loop;
      try {
        if (!loop.news || await this.#hasNews(loop, signal)) await this.#answer(loop, signal);
        this.lostSince = null;
        delete this.errors[loop.name];
      } catch (error) {
        if (signal.aborted) return;
        if (error.isLost) this.lostSince ??= Date.now();
        else this.errors[loop.name] = error.message;
        // The session has ended. `about` reports how to log in.
        if (error.status === 401 && loop.name !== 'about') this.#restart(this.#loops.get('about'));
        if (isWithheld(error)) this.#deny(loop);
        every = isWithheld(error) ? DENIED_INTERVAL : loop.isPart ? every : SECOND;
        loop.newest = null;
      }
      this.#changed();
      // Who has trouble answering is left alone for as long as the answer took.
      await pause(Math.max(every, Math.min(5 * SECOND, performance.now() - began)), signal);
    }
  }

  /** Drops what the user may no longer see. A source with `ifDenied` gets that value instead of an error. */
  #deny(loop) {
    loop.text = null;
    delete this.documents[loop.name];
    if (!('ifDenied' in loop)) return;
    this.documents[loop.name] = loop.ifDenied;
    delete this.errors[loop.name];
  }

  async #answer(loop, signal) {
    const text = await ask(loop.path, { signal: AbortSignal.any([signal, AbortSignal.timeout(PATIENCE)]) });
    signal.throwIfAborted();
    // What is the same stays the same object, so that whoever drew it knows.
    if (text !== loop.text || !(loop.name in this.documents)) this.documents[loop.name] = JSON.parse(text);
    loop.text = text;
  }

  /** The newest event is a few bytes; the state of ten thousand partitions is megabytes. */
  async #hasNews(loop, signal) {
    if (performance.now() < loop.deniedUntil) return true;
    let newest;
    try {
      newest = await ask('/api/events?limit=1', { signal: AbortSignal.any([signal, AbortSignal.timeout(PATIENCE)]) });
    } catch (error) {
      if (signal.aborted || error.isLost) throw error;
      if (isWithheld(error)) loop.deniedUntil = performance.now() + DENIED_INTERVAL;
      return true;
    }
    loop.quiet = newest === loop.newest ? loop.quiet + 1 : 0;
    loop.newest = newest;
    // The metadata may follow the log a moment later: so once more after each event, and now and then anyway.
    return loop.quiet < 2 || loop.quiet % 10 === 0;
  }
}

/** The user may not see it, or the cluster is Kafka and does not serve it. */
const isWithheld = ({ status }) => status === 403 || status === 501;
