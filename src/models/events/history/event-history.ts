/**
 * Records what happens to events as history notes, and notifies the watchers of their topic. Its
 * cost is bounded: notes are dropped when too many arrive, and when the disk is full.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Delivery, DequeuedEventRange } from "../groups/group.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import type {
  AttemptHistoryEntry,
  EventWithHistoryEntry,
  HistoryRecorder,
} from "../topics/history-entry.ts";
import { EventHistoryStore } from "./event-history-store.ts";
import { RecentAckBuffer } from "./recent-acks.ts";
import { TopicWatcherRegistry } from "./topic-watchers.ts";

/** The maximum number of history entries stored within WINDOW_MS, across all topics. */
const WINDOW_ENTRIES_MAX = 1000;
const WINDOW_MS = 200;
const ERROR_CHARACTERS_MAX = 300;

export class EventHistory implements HistoryRecorder {
  readonly rows = new EventHistoryStore();
  readonly recentAcks = new RecentAckBuffer();
  readonly watchers: TopicWatcherRegistry;
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #onStored: (topic: { readonly id: number }) => void;
  #window = { from: Number.NEGATIVE_INFINITY, notes: 0 };

  /**
   * `onStored` is called for each stored history entry, so that retention can schedule its expiry.
   */
  constructor(
    { shard, clock }: { shard: Shard; clock: Clock },
    onStored: (topic: { readonly id: number }) => void,
  ) {
    this.#onStored = onStored;
    this.#shard = shard;
    this.#clock = clock;
    this.watchers = new TopicWatcherRegistry(shard, clock);
  }

  note(tx: Transaction, { topic, event, note }: EventWithHistoryEntry): boolean {
    const isKept = this.#shard.cause === undefined && this.#consumeEntryBudget(tx);
    const isWatched = this.watchers.has(topic);
    if (!isKept && !isWatched) return false;
    const id = eventIdOf(event);
    const error = "error" in note ? note.error?.slice(0, ERROR_CHARACTERS_MAX) : undefined;
    const brief = error === undefined ? note : { ...note, error: error.toWellFormed() };
    if (isKept) {
      this.rows.put(tx, topic, { id, note: brief });
      this.#onStored(topic);
    }
    const time = tx.now;
    tx.onDurable(() => this.watchers.notify(topic, { time, id, ...brief }));
    return true;
  }

  /** Records, in memory only, that a range of events was acknowledged at its first attempt. */
  acknowledged(tx: Transaction, delivery: Delivery, { at, span }: DequeuedEventRange): void {
    const { group, member } = delivery;
    const { offset, count } = span;
    const { partition } = at;
    const time = tx.now;
    const acknowledged = {
      groupId: group.id,
      partition: partition.number,
      offset,
      count,
      startedAt: this.#startOf(delivery),
      time,
      member: member?.id,
    };
    tx.onApplied(() => this.recentAcks.add(acknowledged));
    // A watch may begin while a commit is paused.
    if (tx.dependOn === undefined && !this.watchers.has(group.topic)) return;
    const note = { time, ...this.attemptOf(delivery, "acknowledged") };
    tx.onDurable(() => this.watchers.notifySpan(partition, { offset, count }, note));
  }

  /** Returns the history note for a delivery that is ending. */
  attemptOf(delivery: Delivery, kind: AttemptHistoryEntry["kind"]): AttemptHistoryEntry {
    const { group, attempt, member } = delivery;
    const startedAt = this.#startOf(delivery);
    return { kind, group: group.name, attempt, startedAt, member: member?.id };
  }

  #startOf({ startedAt }: Delivery): number | undefined {
    const clock = this.#clock;
    return startedAt === undefined ? undefined : monotonicToWallTime(startedAt, clock);
  }

  #consumeEntryBudget(tx: Transaction): boolean {
    const now = this.#clock.monotonic();
    if (now >= this.#window.from + WINDOW_MS) this.#window = { from: now, notes: 0 };
    const window = this.#window;
    if (window.notes >= WINDOW_ENTRIES_MAX) return false;
    window.notes++;
    tx.onUndone(
      () => window.notes--,
      () => window.notes++,
    );
    return true;
  }
}

/** Converts a monotonic time to Unix milliseconds. */
export function monotonicToWallTime(monotonic: number, clock: Clock): number {
  return Math.round(clock.now() - (clock.monotonic() - monotonic));
}
