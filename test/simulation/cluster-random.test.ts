/** Runs random failure sequences on a simulated cluster. See cluster-program.ts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { reportSeedOnFailure, seeds, testSeed } from "../support/torture.ts";
import { ClusterProgram } from "./cluster-program.ts";

function run(seed: number, losesData: boolean): Promise<string> {
  return new ClusterProgram(seed, { losesData }).run();
}

test("a cluster keeps its promises whatever happens to its nodes", async (t) => {
  for (const seed of seeds(6, 200)) {
    const counts = await reportSeedOnFailure(seed, () => run(seed, false));
    t.diagnostic(`seed ${seed}: ${counts}`);
  }
});

/** The results of the runs with losses, by seed, so that the replay test needs only one run. */
const countsWithLosses = new Map<number, string>();

test("a cluster has one history whatever its brokers lose", async (t) => {
  for (const seed of seeds(3, 200)) {
    const counts = await reportSeedOnFailure(seed, () => run(seed, true));
    countsWithLosses.set(seed, counts);
    t.diagnostic(`seed ${seed}: ${counts}`);
  }
});

test("a seed replays the run of a cluster", async () => {
  const first = countsWithLosses.get(testSeed) ?? (await run(testSeed, true));
  assert.equal(await run(testSeed, true), first);
});
