/**
 * Runs `cronosdb` with a fault: each commit on events is sliced, and its first attempt is discarded.
 * The second attempt logs "Second attempt", and stays paused until just after SIGTERM.
 */
import { once } from "node:events";
import { join } from "node:path";
import { runProgram } from "../../src/cli/program.ts";
import { slicedCallLimits } from "../../src/engine/library/sliced-calls.ts";
import { Scheduler } from "../../src/ports/scheduler.ts";
import { SlicedOperationRunner } from "../../src/shard/sliced-operations.ts";
import type { SlicedWork } from "../../src/shard/sliced-operations.ts";
import type { Transaction } from "../../src/shard/transaction.ts";
import { scenarioPause } from "./scenario-pause.ts";

const PAUSE_MS = 100;
let pause: Promise<void> | undefined;

Object.assign(slicedCallLimits, { stepsMin: 1, stepsMax: 1, sliceStepsMax: 1 });

const { run } = SlicedOperationRunner.prototype;
SlicedOperationRunner.prototype.run = function <T, R>(
  this: SlicedOperationRunner,
  work: SlicedWork<T>,
  commit: Parameters<typeof run<T, R>>[1],
) {
  let slices = 0;
  const slice = (tx: Transaction, step: () => boolean): boolean => {
    const hasMore = work.slice(tx, step);
    if (++slices === 1) this.invalidate();
    if (slices === 3) {
      pause = once(process, "SIGTERM").then(() => scenarioPause(PAUSE_MS));
      process.stderr.write("Second attempt\n");
    }
    return hasMore;
  };
  return (run<T, R>).call(this, { ...work, slice }, commit);
};

const { join: joinQueue } = Scheduler.prototype;
Scheduler.prototype.join = function (this: Scheduler) {
  const [paused, nextSlice] = [pause, joinQueue.call(this)];
  pause = undefined;
  return paused === undefined ? nextSlice : () => paused.then(nextSlice);
};

await runProgram("0.0.0", {
  consoleFolder: join(import.meta.dirname, "../../console"),
  leaseProgram: join(import.meta.dirname, "../../lib/lease-thread.cjs"),
  onStarted: () => {},
});
