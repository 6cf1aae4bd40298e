/**
 * Selects the entries of a map whose usage another process must hear about, so that a report costs
 * what has changed and not what exists. Some changes have no request that could add their key, such
 * as events that fire. So each report also includes a few entries in turn.
 */

const CHANGED_PER_REPORT_MAX = 400;
export const UNCHANGED_PER_REPORT_MAX = 50;

export class ChangedEntries<Key, Value> {
  readonly #entries: ReadonlyMap<Key, Value>;
  readonly #changed = new Set<Key>();
  #turns: Iterator<Key, undefined> | undefined;

  constructor(entries: ReadonlyMap<Key, Value>) {
    this.#entries = entries;
  }

  add(key: Key): void {
    if (this.#entries.has(key)) this.#changed.add(key);
  }

  addAll(): void {
    for (const key of this.#entries.keys()) this.#changed.add(key);
  }

  /** Must be called when an entry is deleted, because take() is called only with several shards. */
  delete(key: Key): void {
    this.#changed.delete(key);
  }

  /** Returns the entries for the next report: the oldest changes, and those whose turn it is. */
  take(): Value[] {
    const keys = new Set<Key>();
    for (const key of this.#changed) {
      if (keys.add(key).size >= CHANGED_PER_REPORT_MAX) break;
    }
    const turns = Math.min(this.#entries.size, UNCHANGED_PER_REPORT_MAX);
    for (let taken = 0; taken < turns;) {
      const next = (this.#turns ??= this.#entries.keys()).next();
      if (next.done === true) this.#turns = undefined;
      else {
        keys.add(next.value);
        taken++;
      }
    }
    for (const key of keys) this.#changed.delete(key);
    return Array.from(keys, (key) => this.#entries.get(key) as Value);
  }
}
