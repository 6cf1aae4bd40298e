/**
 * Tracks the topics whose rows were changed by the records that a follower has applied, or that a
 * leader has lost, so that only those are loaded again.
 */
import type { Key } from "../../base/key.ts";
import {
  eventsPrefix,
  globalTopicRowPrefix,
  namespacedTopicPrefix,
  prefixUpperBound,
  schedulesPrefix,
  topicIdOfRow,
} from "./topics/rows.ts";

/** The rows of a topic begin with their kind and the topic's id. */
const KIND_BYTES = schedulesPrefix().length;
const PREFIX_BYTES = schedulesPrefix(0).length;
const eventsEnd = prefixUpperBound(eventsPrefix);
/** Stand for all topics, and for the whole catalog, in place of a topic's id. */
const [ALL, CATALOG] = [-1, -2];

export class ChangedTopicTracker {
  /** The newest record that has changed any row of each topic. */
  readonly #topics = new Map<number, number>();
  /** The same for the rows of its schedules. */
  readonly #schedules = new Map<number, number>();
  /** The same for single rows of the catalog. */
  readonly #catalogRows = new Map<Key, number>();

  /** Records a write of the keys from `start` up to `end`. For one row, both are its key. */
  add(start: Key, end: Key | undefined, index: number): void {
    if (start >= eventsEnd || (end !== undefined && end < eventsPrefix)) return;
    const topicId = topicIdOfRow(start);
    const length = topicId === undefined ? KIND_BYTES : PREFIX_BYTES;
    const prefix = start.slice(0, length);
    const isWithin =
      start === end ||
      (end !== undefined && prefix.length === length && end <= prefixUpperBound(prefix));
    if (!isWithin) this.addAll(index);
    else if (prefix === globalTopicRowPrefix || prefix === namespacedTopicPrefix) {
      if (start === end) this.#catalogRows.set(start, index);
      else this.#topics.set(CATALOG, index);
    } else if (topicId !== undefined) {
      this.#topics.set(topicId, index);
      if (prefix.startsWith(schedulesPrefix())) this.#schedules.set(topicId, index);
    }
  }

  /** Records that any row may have changed up to record `index`. */
  addAll(index: number): void {
    this.#topics.set(ALL, Math.max(index, this.#topics.get(ALL) ?? 0));
  }

  /** Records that any row of a topic may have changed up to record `index`. */
  addTopic(topicId: number, index: number): void {
    for (const changes of [this.#topics, this.#schedules])
      changes.set(topicId, Math.max(index, changes.get(topicId) ?? 0));
  }

  /** Whether topics beyond topicIds() may have changed. */
  get isAll(): boolean {
    return this.#topics.has(ALL);
  }

  /** Returns the keys of the changed rows of the catalog, or undefined if any may have changed. */
  catalogRows(): Key[] | undefined {
    if (this.isAll || this.#topics.has(CATALOG)) return undefined;
    return Array.from(this.#catalogRows.keys());
  }

  topicIds(): number[] {
    return Array.from(this.#topics.keys()).filter((id) => id >= 0);
  }

  hasSchedulesOf(topicId: number): boolean {
    return this.isAll || this.#schedules.has(topicId);
  }

  /** Forgets the changes of the records up to `index`. */
  forget(index: number): void {
    const all: Map<number | Key, number>[] = [this.#topics, this.#schedules, this.#catalogRows];
    for (const changes of all)
      for (const [id, newest] of changes) if (newest <= index) changes.delete(id);
  }
}
