/** A request that waits for its shard must not reach that shard after its keys have left. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

type Increment = (all: SimulatedShards, key: string) => Promise<unknown>;

const send =
  (...commands: string[][]): Increment =>
  async (all, key) => {
    const words = commands.map((command) => command.map((word) => (word === "KEY" ? key : word)));
    return String((await all.connect(2).pipeline(...words)).at(-1));
  };

const increments: Record<string, Increment> = {
  "a command": send(["INCR", "KEY"]),
  "an EXEC": send(["MULTI"], ["INCR", "KEY"], ["EXEC"]),
  "a script": send(["EVAL", "return redis.call('INCR', KEYS[1])", "1", "KEY"]),
  "a script with an undeclared key": send([
    "EVAL",
    "return redis.call('INCR', ARGV[1])",
    "0",
    "KEY",
  ]),
  "a call of the library": async (all, key) => {
    const { keys } = all.engine(2).namespace("global");
    return String(await keys.increment(key));
  },
};

/** Leaves process 2 running alone, with a map in which the key is still on shard 1. */
async function startWithOutdatedMap(t: TestContext) {
  const all = await SimulatedShards.start(t, { count: 3, spread: 2 });
  const key = all.keyOn(1);
  await all.connect(0).call(`SET ${key} 10`);
  all.processes[2]?.clock.pause();
  all.processes[2]?.host.cut();
  await all.spreadOver(1);
  all.kill(0);
  all.kill(1);
  all.processes[2]?.clock.resume();
  await all.settle();
  return { all, key };
}

for (const [name, increment] of Object.entries(increments)) {
  test(`${name} that was routed by an outdated slot map is not lost`, async (t) => {
    const { all, key } = await startWithOutdatedMap(t);
    const pending = increment(all, key);
    await all.settle();
    await all.restart(0);
    await all.restart(1);
    const reply = await all.until(pending);
    const stored = await all.until(all.connect(0).call(`GET ${key}`));
    assert.deepEqual([reply, stored], ["11", "11"]);
    assert.deepEqual(all.keyCounts(), [1, 0, 0]);
  });
}
