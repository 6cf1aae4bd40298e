/** Random programs of failures on a simulated cluster: see cluster-program.ts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { replayable, seeds } from "../support/torture.ts";
import { ClusterProgram } from "./cluster-program.ts";

function run(seed: number, losesData: boolean): Promise<string> {
  return new ClusterProgram(seed, { losesData }).run();
}

test("a cluster keeps its promises whatever happens to its nodes", async (t) => {
  for (const seed of seeds(6, 200)) {
    const counts = await replayable(seed, () => run(seed, false));
    t.diagnostic(`seed ${seed}: ${counts}`);
  }
});

test("a cluster has one history whatever its brokers lose", async (t) => {
  for (const seed of seeds(3, 200)) {
    const counts = await replayable(seed, () => run(seed, true));
    t.diagnostic(`seed ${seed}: ${counts}`);
  }
});

test("a seed replays the run of a cluster", async () => {
  assert.equal(await run(3, true), await run(3, true));
});
