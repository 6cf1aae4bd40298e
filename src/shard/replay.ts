/**
 * Replays the log when a shard opens. Records that the replica does not have yet are decoded into
 * the memtable, which is flushed as often as in normal operation. Rows that do not fit on the disk
 * stay in the memtable, as they did before the restart, so that a deletion can still remove them.
 */
import { missingFileError } from "../base/missing-file-error.ts";
import { logIndex } from "../base/ids.ts";
import type { Log } from "../log/log.ts";
import { decodeMutationsInSteps } from "../log/mutation-codec.ts";
import { nextSlice, TIME_SLICE_MS } from "../ports/scheduler.ts";
import type { SchedulerClock } from "../ports/scheduler.ts";
import type { Replica } from "./replica.ts";

export interface ReplayOptions {
  /** With a clock, the replay pauses, also within a large record. */
  readonly clock?: SchedulerClock;
  /** Returns whether the base tree has space for this many bytes of rows. */
  readonly hasDiskSpace: (rowBytes: number) => Promise<boolean>;
}

/** Throws CORRUPTION if the log and the base tree do not match, or if a record is damaged. */
export async function replayLogIntoReplica(
  log: Log,
  replica: Replica,
  { clock, hasDiskSpace }: ReplayOptions,
): Promise<void> {
  const { store, freezeRule } = replica;
  const from = logIndex(replica.index + 1);
  if (from > log.head + 1) {
    const state = `the base tree holds records up to ${replica.index}`;
    const problem = `Log ends at record ${log.head}, but ${state}`;
    throw missingFileError(problem, "the log", { isRepairable: true });
  }
  if (from > log.head) return;
  if (from < log.first) {
    const state = `the base tree needs records from ${from}`;
    throw missingFileError(`Log starts at record ${log.first}, but ${state}`, "the base tree");
  }
  let sliceStart = clock?.monotonic() ?? 0;
  for await (const record of log.read(from)) {
    // Copy the record's body, because the decoded rows point into it and its buffer is reused for
    // the next record.
    const steps = decodeMutationsInSteps(Buffer.from(record.body), store);
    const before = store.mark();
    for (let isApplied = false; !isApplied;) {
      isApplied = steps.next().done === true;
      if (isApplied) replica.index = record.index;
      if (clock === undefined || clock.monotonic() - sliceStart < TIME_SLICE_MS) continue;
      if (!isApplied) replica.beforeRecord = before;
      await nextSlice(clock);
      replica.beforeRecord = undefined;
      sliceStart = clock.monotonic();
    }
    if (!freezeRule.isDue(store, record.body.length)) continue;
    if (!(await hasDiskSpace(store.activeRowBytes))) continue;
    store.freeze(record.index);
    await store.flush(record.index);
  }
}
