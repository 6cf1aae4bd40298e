/**
 * Stores the history of events: one JSON row per note, keyed by topic, generation, id and time.
 *
 * Only rare steps are stored: failures, the attempts that follow them, and changes. They must not
 * fill the disk if they become frequent, so notes are grouped into generations, identified by the
 * time of their first note. A generation ends after a day or when it is full, and old generations
 * are deleted as a key range.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyText, encodeKeyU16, encodeKeyU48, readKeyU48 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import {
  encodeJsonRowValue,
  topicHistoryNotesPrefix,
  prefixUpperBound,
  decodeJsonRowValue,
} from "../topics/rows.ts";
import type { EventHistoryEntry, TimedEventHistoryEntry } from "../topics/history-entry.ts";

const DAY_MS = 86_400_000;
/**
 * History entries are deleted in groups (generations) that cover up to a day. A group is kept this
 * long after its first entry, so that even its last entry is kept for a week.
 */
const GENERATION_KEPT_MS = 8 * DAY_MS;
const GENERATION_ENTRIES_MAX = 50_000;
const GENERATIONS_MAX = 8;
/** The maximum encoded id length. Earlier versions accepted ids that are too long for a row key. */
const ID_KEY_LENGTH_MAX = 1024;

/**
 * The group of history entries (generation) that a topic is currently filling. After a restart, its
 * entries are counted from 0.
 */
interface NewestGeneration {
  readonly begunAt: number;
  notes: number;
}

interface TopicIdentity {
  readonly id: number;
}

export class EventHistoryStore {
  readonly #newest = new WeakMap<TopicIdentity, NewestGeneration>();
  /**
   * The time and counter of each topic's last entry. The counter orders the entries within one
   * millisecond. A sliced commit writes with an earlier time than operations on other topics.
   */
  readonly #last = new WeakMap<TopicIdentity, { time: number; number: number }>();

  put(
    tx: Transaction,
    topic: TopicIdentity,
    { id, note }: { id: string; note: EventHistoryEntry },
  ): void {
    const idKey = encodeKeyText(id);
    if (idKey.length > ID_KEY_LENGTH_MAX) return;
    const newest = this.#generation(tx, topic);
    newest.notes++;
    const time = tx.now;
    const last = this.#last.get(topic);
    const number = time === last?.time ? (last.number + 1) & 0xffff : 0;
    this.#last.set(topic, { time, number });
    const generation = topicHistoryNotesPrefix(topic.id) + encodeKeyU48(newest.begunAt);
    tx.put(
      generation + idKey + encodeKeyU48(time) + encodeKeyU16(number),
      encodeJsonRowValue(note),
    );
  }

  /** Returns up to `limit` of the newest history entries of the event id, oldest first. */
  read(
    view: ReadView,
    topic: TopicIdentity,
    { id, limit }: { id: string; limit: number },
  ): TimedEventHistoryEntry[] {
    const notes: TimedEventHistoryEntry[] = [];
    for (const begunAt of generationsOf(view, topic).toReversed()) {
      const prefix = topicHistoryNotesPrefix(topic.id) + encodeKeyU48(begunAt) + encodeKeyText(id);
      const newest = { reverse: true, limit: limit - notes.length };
      for (const [key, value] of view.range(prefix, prefixUpperBound(prefix), newest)) {
        notes.push({
          time: readKeyU48(key, prefix.length),
          ...decodeJsonRowValue<EventHistoryEntry>(value),
        });
      }
      if (notes.length >= limit) break;
    }
    return notes.toReversed();
  }

  /** Returns when the topic's oldest history entries expire, or Infinity if it has none. */
  expiresAt(view: ReadView, topic: TopicIdentity): number {
    const oldest = generationFrom(view, topic, 0);
    return oldest === undefined ? Number.POSITIVE_INFINITY : oldest + GENERATION_KEPT_MS;
  }

  /**
   * Deletes the topic's history entries that have expired at `now`, in whole groups of up to a day
   * (generations).
   */
  expire(tx: Transaction, topic: TopicIdentity, now: number): void {
    deleteBefore(tx, topic, Math.max(0, now - GENERATION_KEPT_MS + 1));
  }

  #generation(tx: Transaction, topic: TopicIdentity): NewestGeneration {
    let newest = this.#newest.get(topic);
    if (newest === undefined) {
      newest = { begunAt: generationsOf(tx, topic).at(-1) ?? tx.now, notes: 0 };
    } else if (newest.notes < GENERATION_ENTRIES_MAX && tx.now < newest.begunAt + DAY_MS) {
      return newest;
    }
    if (newest.notes > 0 || tx.now >= newest.begunAt + DAY_MS) {
      const oldestKept = generationsOf(tx, topic).at(1 - GENERATIONS_MAX);
      if (oldestKept !== undefined) deleteBefore(tx, topic, oldestKept);
      newest = { begunAt: Math.max(tx.now, newest.begunAt + 1), notes: 0 };
    }
    this.#newest.set(topic, newest);
    return newest;
  }
}

function deleteBefore(tx: Transaction, topic: TopicIdentity, begunAt: number): void {
  const prefix: Key = topicHistoryNotesPrefix(topic.id);
  tx.deleteRange(prefix, prefix + encodeKeyU48(begunAt));
}

/**
 * Returns the start times of the topic's generations (groups of up to a day of history entries),
 * oldest first.
 */
function generationsOf(view: ReadView, topic: TopicIdentity): number[] {
  const all: number[] = [];
  for (let at = generationFrom(view, topic, 0); at !== undefined;) {
    all.push(at);
    at = generationFrom(view, topic, at + 1);
  }
  return all;
}

function generationFrom(view: ReadView, topic: TopicIdentity, time: number): number | undefined {
  const prefix = topicHistoryNotesPrefix(topic.id);
  const [row] = view.range(prefix + encodeKeyU48(time), prefixUpperBound(prefix), { limit: 1 });
  return row && readKeyU48(row[0], prefix.length);
}
