import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeProcesses } from "../../test/support/fake-processes.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { ShardConnectionPool, SHARD_DISCOVERY_RETRY_MS } from "./shard-connection-pool.ts";

function connections(tokens: Readonly<Record<string, readonly string[]>>) {
  const clock = new SimulatedClock();
  const fake = fakeProcesses(tokens);
  return {
    ...fake,
    clock,
    owners: new ShardConnectionPool({ ...fake, clock, addresses: ["proxy"] }),
  };
}

test("search() finds a process at its node, or else at the given addresses", async () => {
  const { owners, connected } = connections({ proxy: ["a", "b", "c"], n2: ["d", "e"], n3: ["x"] });
  const nodes = { b: "unreachable", c: "n3", e: "n2" };
  await owners.search(
    Object.entries(nodes).map(([token, address]) => ({ token, address })),
    5,
  );
  assert.deepEqual(connected().sort(), ["b", "c", "e"]);
  owners.close();
  assert.deepEqual(connected(), []);
});

test("search() gives up on a process, and pauses longer before each new search", async () => {
  const { owners, opened, clock } = connections({ proxy: ["a"] });
  for (const [pauseMs, count] of [
    [0, 8],
    [1_000, 8],
    [1_000, 16],
    [3_000, 16],
    [1_000, 24],
    [SHARD_DISCOVERY_RETRY_MS, 32],
  ] as const) {
    await clock.advance(pauseMs);
    await owners.search([{ token: "b" }], 2);
    assert.equal(opened.length, count);
  }
});

test("keepOnly() ends the calls that still wait for a former owner", async () => {
  const { owners, opened, clock } = connections({ proxy: ["a", "b"] });
  await owners.search([{ token: "a" }, { token: "b" }], 2);
  owners.keepOnly(new Set(["b"]));
  assert.deepEqual(
    opened.map(({ isAborted }) => isAborted),
    [false, false],
  );
  await clock.advance(5_000);
  assert.deepEqual(
    opened.map(({ isAborted }) => isAborted),
    [true, false],
  );
});
