import assert from "node:assert/strict";
import { test } from "node:test";
import { nextTick } from "../../../../test/support/test-shard.ts";
import { overlapCommits } from "./overlap-commits.ts";

test("overlapCommits() stops after a failure, and reports it when all writes have ended", async () => {
  let begun = 0;
  let ended = 0;
  const write = async (number: number): Promise<void> => {
    await nextTick();
    if (number === 0) throw new Error("First");
    await nextTick();
    ended++;
  };
  const all = overlapCommits(async (add) => {
    while (begun < 100) await add(write(begun++));
  });
  await assert.rejects(all, /First/);
  assert.deepEqual([begun, ended], [16, 15]);
});
