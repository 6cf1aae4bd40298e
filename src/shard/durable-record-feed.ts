/**
 * The stream of durable records that change feeds, watches and followers read. Each reader pulls
 * from the log at its own pace, so a slow reader costs no memory. A reader whose next record has
 * been trimmed gets OUT_OF_RANGE.
 *
 *   reading ── at the durable end ──> waiting ── wake() ──> reading
 *      └────────────┴── return(), or the feed is closed ──> ended
 */
import { logIndex } from "../base/ids.ts";
import type { LogIndex } from "../base/ids.ts";
import type { Log, LogRecord } from "../log/log.ts";
import { decodeMutations, decodeMutationsInSteps } from "../log/mutation-codec.ts";
import type { MutationVisitor } from "../log/mutation-codec.ts";
import { runInSlices } from "../ports/run-slice.ts";
import type { SchedulerClock } from "../ports/scheduler.ts";

/** A record up to this size is decoded within a few milliseconds. */
const UNPAUSED_RECORD_BYTES_MAX = 128 * 1024;

/** Sends a record's mutations to `visitor`. Returns a promise if that continues in slices. */
export function visitRecord(
  { body }: LogRecord,
  visitor: MutationVisitor,
  clock: SchedulerClock,
): Promise<void> | undefined {
  if (body.length <= UNPAUSED_RECORD_BYTES_MAX) return void decodeMutations(body, visitor);
  return runInSlices(decodeMutationsInSteps(body, visitor), clock);
}

/** The wait state of one reader. */
interface Waiter {
  hasLeft: boolean;
  wake: (() => void) | undefined;
}

export class DurableRecordFeed {
  readonly #log: Log;
  readonly #durableIndex: () => LogIndex;
  readonly #waiting = new Set<Waiter>();
  #closed = false;

  constructor(log: Log, durableIndex: () => LogIndex) {
    this.#log = log;
    this.#durableIndex = durableIndex;
  }

  /** How many readers wait for a record. */
  get waitingCount(): number {
    return this.#waiting.size;
  }

  /** Yields the durable records, starting at `from`. See Shard.observe(). */
  observe(from: LogIndex): AsyncIterableIterator<LogRecord> {
    const waiter: Waiter = { hasLeft: false, wake: undefined };
    const records = this.#records(from, waiter);
    const iterator: AsyncIterableIterator<LogRecord> = {
      next: () => records.next(),
      return: () => {
        // Wake the generator, which would otherwise process return() only after the next record.
        waiter.hasLeft = true;
        waiter.wake?.();
        return records.return(undefined);
      },
      [Symbol.asyncIterator]: () => iterator,
    };
    return iterator;
  }

  /** Wakes the waiting readers because more records are durable. */
  wake(): void {
    for (const waiter of this.#waiting) waiter.wake?.();
  }

  /** Ends every reader. */
  close(): void {
    this.#closed = true;
    this.wake();
  }

  async *#records(from: LogIndex, waiter: Waiter): AsyncGenerator<LogRecord, undefined> {
    let next: number = from;
    while (!this.#closed && !waiter.hasLeft) {
      if (next > this.#durableIndex()) {
        await this.#wait(waiter);
        continue;
      }
      for await (const record of this.#log.read(logIndex(next))) {
        // Stop at the shard's durable index, because the log may already contain later records.
        if (record.index > this.#durableIndex() || this.#closed) break;
        yield record;
        next = record.index + 1;
      }
    }
    return undefined;
  }

  async #wait(waiter: Waiter): Promise<void> {
    await new Promise<void>((resolve) => {
      waiter.wake = resolve;
      this.#waiting.add(waiter);
    });
    waiter.wake = undefined;
    this.#waiting.delete(waiter);
  }
}
