/**
 * Finds a causally consistent cut across logs that are still being written: an end index for each
 * log such that no included record was caused by an excluded one. The writers' clocks need not
 * agree.
 *
 * Only two things are known about a cause: it was in its log before its effect was written, and its
 * timestamp is not later (cluster/shard-link.ts). So whenever a record joins the cut, the other
 * logs are polled again, and their records up to that timestamp join too. This repeats until the
 * cut stops growing. Timestamps are never compared with the local clock.
 *
 * The loop ends quickly, because the newest timestamp in the cut never increases while the writers'
 * timestamps do. The exception is two busy writers whose timestamps are stuck at the same value.
 * That happens after one clock ran ahead, until the other clocks catch up.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { sleep } from "../../ports/sleep.ts";

const TIMEOUT_MS = 60_000;
const ROUND_MS = 10;

export interface RecordIndexAndTime {
  readonly index: number;
  readonly time: number;
}

export interface LogTimestampReader {
  /**
   * Returns the newest record as of this call or later. It may instead return any record newer than
   * `time`.
   */
  newest(time: number): Promise<RecordIndexAndTime>;
  timeOf(index: number): Promise<number>;
}

/**
 * Returns the last index to include from each log, which is at least the log's current end. Throws
 * UNAVAILABLE if no cut is found in time.
 */
export async function findCausalCut(
  logs: readonly LogTimestampReader[],
  clock: Clock,
): Promise<number[]> {
  let cut = await Promise.all(logs.map((log) => log.newest(Infinity)));
  // The newest timestamp that each log added to the cut in the last round.
  let times = cut.map(({ time }) => time);
  const deadline = clock.monotonic() + TIMEOUT_MS;
  for (;;) {
    const before = cut;
    const grown = before.map((last, at) => {
      const time = Math.max(...times.toSpliced(at, 1));
      return time < last.time ? Promise.resolve(last) : lastUntil(must(logs[at]), last, time);
    });
    cut = await Promise.all(grown);
    times = cut.map((last, at) => (last === before[at] ? -Infinity : last.time));
    if (times.every((time) => time === -Infinity)) return cut.map(({ index }) => index);
    if (clock.monotonic() > deadline) throw stalledTimeError(Math.max(...times));
    await sleep(clock, ROUND_MS);
  }
}

/** Binary-searches for the last record, at or after `from`, that is not newer than `time`. */
async function lastUntil(
  log: LogTimestampReader,
  from: RecordIndexAndTime,
  time: number,
): Promise<RecordIndexAndTime> {
  const newest = await log.newest(time);
  if (newest.index <= from.index) return from;
  if (newest.time <= time) return newest;
  let low = from;
  let high = newest.index;
  while (low.index + 1 < high) {
    const index = Math.floor((low.index + high) / 2);
    const middle = { index, time: await log.timeOf(index) };
    if (middle.time <= time) low = middle;
    else high = index;
  }
  return low;
}

function stalledTimeError(time: number): CronosError {
  const state = `The shards have no consistent point in time before ${new Date(time).toISOString()}`;
  const advice = "a clock is or was ahead. Compare the clocks of the nodes, and try again";
  return new CronosError("UNAVAILABLE", `${state}: ${advice}`);
}
