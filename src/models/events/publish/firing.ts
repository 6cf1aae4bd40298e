/**
 * Moves events that have become due from the due index to the fired log, in one operation per
 * partition. Once that is durable, they are offered to the groups.
 *
 * The wall clock decides, so events never fire early: shard time may be ahead of it after a clock
 * step.
 */
import { isCronosError } from "../../../base/errors.ts";
import { encodeKeyU48 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Clock } from "../../../ports/clock.ts";
import { schedulerOf } from "../../../ports/scheduler.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Alarm } from "../timing/alarm.ts";
import type { DueSpan, FiredSpan } from "../topics/due-span.ts";
import { appendFiredLog } from "../topics/fired-log.ts";
import { deleteEarliestDueSpans, decodeDueSpan } from "../topics/due-index.ts";
import type { Partition } from "../topics/partition.ts";

/**
 * The maximum numbers of event ranges and of events that one operation fires. The rest fire in the
 * next tick of the event loop.
 */
const SPANS_MAX = 2048;
const EVENTS_MAX = 16_384;
/** The delay before firing is retried while the shard rejects writes. */
const REFUSED_RETRY_MS = 250;

export class DueEventScheduler {
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #alarm: Alarm;
  readonly #onFired: (partition: Partition, spans: readonly FiredSpan[]) => void;
  /** The spans that publishes have fired in this turn of the event loop. */
  #overdueSpans = 0;

  constructor(options: {
    readonly shard: Shard;
    readonly clock: Clock;
    readonly alarm: Alarm;
    readonly onFired: (partition: Partition, spans: readonly FiredSpan[]) => void;
  }) {
    this.#shard = options.shard;
    this.#clock = options.clock;
    this.#alarm = options.alarm;
    this.#onFired = options.onFired;
  }

  /**
   * Moves the partition's wake-up time to `due`, the due time of newly added events, unless it
   * already wakes up by then.
   */
  expect(partition: Partition, due: number): void {
    if (due >= partition.nextDue) return;
    partition.nextDue = due;
    this.#alarm.set(partition, due);
  }

  /**
   * Sets the partition's alarm to its next due time, for example after the partition was loaded.
   */
  arm(partition: Partition): void {
    if (partition.nextDue === Number.POSITIVE_INFINITY) this.#alarm.cancel(partition);
    else this.#alarm.set(partition, partition.nextDue);
  }

  /** Fires the partition's due events, and sets its alarm for the remaining events. */
  fire(partition: Partition): void {
    if (partition.topic.isHeld === true) return;
    const now = this.#clock.now();
    if (partition.nextDue > now) return this.arm(partition);
    // The alarm may wake that one only in a later turn, when these events have been delivered.
    const urgent = moreUrgentPartition(partition);
    if (urgent !== undefined && this.#tryToFire(urgent, now)) this.#alarm.setNextTurn(partition);
    else this.#tryToFire(partition, now);
  }

  /**
   * Fires the topic's events that the alarm is late for, so that those which `tx` then publishes
   * for now do not overtake them. No cancel or reschedule may be in progress in `tx`.
   */
  fireOverdue(tx: Transaction, partitions: readonly Partition[]): void {
    const now = Math.min(this.#clock.now(), tx.now);
    for (const partition of partitions) {
      if (partition.nextDue > now) continue;
      if (this.#overdueSpans >= SPANS_MAX) return;
      if (this.#overdueSpans === 0) this.#clock.soon(() => (this.#overdueSpans = 0));
      // Rows that `tx` has added count toward `nextDue` only once it is applied.
      const due = takeDueSpans(tx, partition, { start: partition.duesPrefix, now });
      this.#overdueSpans += Math.max(1, due.length);
      this.#append(tx, partition, due);
    }
  }

  /** Returns false if the shard has refused the operation. */
  #tryToFire(partition: Partition, now: number): boolean {
    const scheduler = schedulerOf(this.#clock);
    scheduler.nameIfUnnamed("firing of events");
    try {
      this.#shard.run((tx) => {
        const start = partition.duesPrefix + encodeKeyU48(partition.nextDue);
        const due = takeDueSpans(tx, partition, { start, now });
        // Allow the use of reserved disk space. Events must fire even on a full disk, because their
        // space is freed only after they are delivered and acknowledged.
        if (due.length > 0) tx.useReserve();
        this.#append(tx, partition, due);
      });
      scheduler.expedite(this.#shard.tipDurable(), this.#clock);
    } catch (error) {
      if (!isCronosError(error)) throw error;
      if (error.code !== "CLOSED") this.#alarm.set(partition, now + REFUSED_RETRY_MS);
      return false;
    }
    if (partition.nextDue <= now) this.#alarm.setNextTurn(partition);
    else this.arm(partition);
    return true;
  }

  #append(tx: Transaction, partition: Partition, spans: readonly DueSpan[]): void {
    if (spans.length === 0) return;
    deleteEarliestDueSpans(tx, partition, spans);
    const fired = appendFiredLog(tx, partition, { spans });
    tx.onDurable(() => this.#onFired(partition, fired));
  }
}

/** Returns a partition of a higher priority whose next event is due no later than this one's. */
function moreUrgentPartition(partition: Partition): Partition | undefined {
  const { priorities = [], partitions = [] } = partition.topic;
  if (priorities.length === 0) return undefined;
  let found = partition;
  for (const other of partitions)
    if (other.priority > found.priority && other.nextDue <= partition.nextDue) found = other;
  return found === partition ? undefined : found;
}

/** Reads as many due spans as one operation fires, and moves the partition's `nextDue` past them. */
function takeDueSpans(
  tx: Transaction,
  partition: Partition,
  { start, now }: { readonly start: Key; readonly now: number },
): DueSpan[] {
  const spans: DueSpan[] = [];
  let events = 0;
  let nextDue = Number.POSITIVE_INFINITY;
  for (const row of tx.range(start, partition.duesEnd)) {
    const span = decodeDueSpan(row);
    if (span.due > now || spans.length >= SPANS_MAX || events >= EVENTS_MAX) {
      nextDue = span.due;
      break;
    }
    spans.push(span);
    events += span.count;
  }
  const before = partition.nextDue;
  partition.nextDue = nextDue;
  tx.onUndone(
    () => (partition.nextDue = before),
    () => (partition.nextDue = nextDue),
  );
  return spans;
}
