/** Helpers for testing the summaries of imports and exports, and resuming after an interruption. */
import assert from "node:assert/strict";
import type { ImportCheckpoint } from "../../src/cli/transfer/checkpoint.ts";
import { TransferProgressTracker } from "../../src/cli/transfer/transfer-progress-tracker.ts";

type Run = (tally: TransferProgressTracker) => Promise<unknown>;

function tallyOf(checkpoint?: ImportCheckpoint): TransferProgressTracker {
  return new TransferProgressTracker("items", { write: undefined, now: () => 0 }, checkpoint);
}

export async function runAndSummarize(run: Run, checkpoint?: ImportCheckpoint): Promise<string> {
  const tally = tallyOf(checkpoint);
  await run(tally);
  return tally.summary();
}

/** Interrupts a run at checkpoint `count` and resumes it. Returns the item count of each part. */
export async function interruptAndResume(run: Run, count = 1): Promise<[number, number]> {
  const marks = new Map<string, string>();
  let left = count;
  const reach = (part: string, mark: string): void => {
    marks.set(part, mark);
    if (--left === 0) throw new Error("Interrupted");
  };
  const first = tallyOf({ markOf: () => undefined, reach });
  await assert.rejects(run(first), /Interrupted/);
  const second = tallyOf({ markOf: (part) => marks.get(part), reach: () => {} });
  await run(second);
  assert.equal(first.refused + second.refused, 0, first.summary() + second.summary());
  return [first.written + first.skipped, second.written + second.skipped];
}
