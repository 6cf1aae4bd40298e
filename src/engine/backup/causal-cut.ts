/**
 * Finds an end for each of several logs that are written meanwhile, such that no record before
 * those ends was written because of one behind them. The clocks of the writers may be anything.
 *
 * All that is known of a cause is that it was in its log before its effect was written, and that it
 * has no later time (cluster/link.ts). So whenever the cut takes in a record, the other logs are
 * looked at again, and it takes in what they have up to the time of that record. That is repeated
 * until nothing is new. No time is compared with the clock of this machine.
 *
 * It ends soon, since the newest time in the cut never grows while those of the writers do. Only
 * two busy writers whose times stand still at the same value cannot be told apart. Times stand
 * still when a clock was ahead, until the others have reached it.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { sleep } from "../../ports/sleep.ts";

const PATIENCE_MS_MAX = 60_000;
const ROUND_MS = 10;

export interface TimedRecord {
  readonly index: number;
  readonly time: number;
}

export interface GrowingLog {
  /** Its newest record as of this call or later; or any that is newer than `time`. */
  newest(time: number): Promise<TimedRecord>;
  timeOf(index: number): Promise<number>;
}

/** The last index of each log; none is before what the log has now. Throws UNAVAILABLE. */
export async function causalCut(logs: readonly GrowingLog[], clock: Clock): Promise<number[]> {
  let cut = await Promise.all(logs.map((log) => log.newest(Infinity)));
  // Of what each log has added to the cut in the last round.
  let times = cut.map(({ time }) => time);
  const deadline = clock.monotonic() + PATIENCE_MS_MAX;
  for (;;) {
    const before = cut;
    const grown = before.map((last, at) => {
      const time = Math.max(...times.toSpliced(at, 1));
      return time < last.time ? Promise.resolve(last) : lastUntil(must(logs[at]), last, time);
    });
    cut = await Promise.all(grown);
    times = cut.map((last, at) => (last === before[at] ? -Infinity : last.time));
    if (times.every((time) => time === -Infinity)) return cut.map(({ index }) => index);
    if (clock.monotonic() > deadline) throw timeStandsStill(Math.max(...times));
    await sleep(clock, ROUND_MS);
  }
}

/** The last record that is not newer than `time`: `from` itself, or one behind it. */
async function lastUntil(log: GrowingLog, from: TimedRecord, time: number): Promise<TimedRecord> {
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

function timeStandsStill(time: number): CronosError {
  const state = `The shards have no consistent point in time before ${new Date(time).toISOString()}`;
  const way = "a clock is or was ahead. Compare the clocks of the nodes, and try again";
  return new CronosError("UNAVAILABLE", `${state}: ${way}`);
}
