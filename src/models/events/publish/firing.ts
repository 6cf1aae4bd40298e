/**
 * Moves events that have become due from the due index to the fired log, in one operation per
 * partition. Once that is durable, they are offered to the groups.
 *
 * The wall clock decides, so events never fire early: shard time may be ahead of it after a clock
 * step.
 */
import { isCronosError } from "../../../base/errors.ts";
import { encodeKeyU48 } from "../../../base/key.ts";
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
    if (partition.nextDue <= now) {
      schedulerOf(this.#clock).nameIfUnnamed("firing of events");
      try {
        this.#shard.run((tx) => this.#fireDue(tx, partition, now));
        schedulerOf(this.#clock).expedite(this.#shard.tipDurable(), this.#clock);
      } catch (error) {
        if (!isCronosError(error)) throw error;
        if (error.code !== "CLOSED") this.#alarm.set(partition, now + REFUSED_RETRY_MS);
        return;
      }
    }
    if (partition.nextDue <= now) this.#clock.soon(() => this.fire(partition));
    else this.arm(partition);
  }

  #fireDue(tx: Transaction, partition: Partition, now: number): void {
    const spans: DueSpan[] = [];
    let events = 0;
    let nextDue = Number.POSITIVE_INFINITY;
    const start = partition.duesPrefix + encodeKeyU48(partition.nextDue);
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
    tx.onUndone(() => {
      partition.nextDue = before;
    });
    if (spans.length === 0) return;
    // Allow the use of reserved disk space. Events must fire even on a full disk, because their
    // space is freed only after they are delivered and acknowledged.
    tx.useReserve();
    deleteEarliestDueSpans(tx, partition, spans);
    const fired = appendFiredLog(tx, partition, { spans });
    tx.onDurable(() => this.#onFired(partition, fired));
  }
}
