import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { verifyReplicas } from "./verify-replicas.ts";

test("verifyReplicas() goes through all shards in steps", async () => {
  const clock = new SimulatedClock();
  const asked: string[] = [];
  const compare = async (shard: number, start: string) => {
    asked.push(`${shard}${start}`);
    await clock.advance(400);
    const differing = shard === 1 && start !== "" ? ["b"] : [];
    const equal = ["a", "b"].filter((node) => !differing.includes(node));
    return { rows: 1, next: start === "" ? "\xff" : undefined, equal, differing };
  };
  const parts = { clock, shardCount: 2, nodesOf: () => ["a", "b"], compare };
  const first = await verifyReplicas(parts);
  assert.deepEqual(first, { rows: 3, differing: [], notCompared: [], next: "1:ff" });
  const second = await verifyReplicas(parts, first.next);
  assert.deepEqual(second, { rows: 1, differing: ["b, shard 1"], notCompared: [] });
  assert.deepEqual(asked, ["0", "0\xff", "1", "1\xff"]);
  await assert.rejects(verifyReplicas(parts, "1:f"), /after must be .*: got "1:f"/);
});
