/**
 * Collects the keys of the groups' rows whose writes a leader has lost. A rollback then corrects the
 * state in memory from these rows alone, because a group may have millions of others.
 */
import type { Key } from "../../../base/key.ts";
import { getOrCreate } from "../../../base/maps.ts";
import {
  deadLettersPrefix,
  parkedEventsPrefix,
  postponedEventKeysPrefix,
  prefixUpperBound,
  retriesPrefix,
  skippedEventsPrefix,
} from "../topics/rows.ts";

/** Looking up a row costs about three times as much as scanning it. Beyond this, queues are scanned. */
export const LOST_ROWS_MAX = 30_000;
const KIND_BYTES = 2;
const TOPIC_BYTES = deadLettersPrefix(0).length;
const noRows: ReadonlySet<Key> = new Set();

/** For each kind of row, the length of the prefixes that under() accepts. */
const prefixBytes = new Map(
  [
    retriesPrefix(0, 0, 0),
    parkedEventsPrefix(0, 0, 0),
    skippedEventsPrefix(0, 0, 0),
    deadLettersPrefix(0, 0),
    postponedEventKeysPrefix(0, 0),
  ].map((prefix) => [prefix.slice(0, KIND_BYTES), prefix.length]),
);

export class LostGroupRows {
  readonly #rows = new Map<Key, Set<Key>>();
  #count = 0;
  /** The prefixes, of a topic's rows or of those of under(), whose lost rows are not all known. */
  readonly #incomplete = new Set<Key>();
  #isAllIncomplete = false;

  /** Records a write of the keys from `start` up to `end`. For one row, both are its key. */
  add(start: Key, end: Key | undefined): void {
    if (start !== end) return this.#addRange(start, end);
    const length = prefixBytes.get(start.slice(0, KIND_BYTES));
    if (length === undefined) return;
    const prefix = start.slice(0, length);
    if (++this.#count > LOST_ROWS_MAX) this.#incomplete.add(prefix);
    else getOrCreate(this.#rows, prefix, () => new Set()).add(start);
  }

  /** Returns the lost rows of one queue or group, or undefined if all its rows must be read. */
  under(prefix: Key): ReadonlySet<Key> | undefined {
    if (this.#isAllIncomplete || this.#incomplete.has(prefix)) return undefined;
    if (this.#incomplete.has(prefix.slice(0, TOPIC_BYTES))) return undefined;
    return this.#rows.get(prefix) ?? noRows;
  }

  hasNoneUnder(prefix: Key): boolean {
    return this.under(prefix)?.size === 0;
  }

  #addRange(start: Key, end: Key | undefined): void {
    const ofTopic = start.slice(0, TOPIC_BYTES);
    const isInTopic =
      ofTopic.length === TOPIC_BYTES && end !== undefined && end <= prefixUpperBound(ofTopic);
    for (const kind of prefixBytes.keys()) {
      if (start >= prefixUpperBound(kind) || (end !== undefined && end <= kind)) continue;
      if (isInTopic) this.#incomplete.add(ofTopic);
      else this.#isAllIncomplete = true;
    }
  }
}
