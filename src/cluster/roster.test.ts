import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedNetwork } from "../../test/support/simulated-peers.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { findShardLeader, findShardMissingOnNode, ReplicaRoster } from "./roster.ts";

test("ReplicaRoster tracks running processes, picks the newest leader, and ignores old heartbeats", async () => {
  const clock = new SimulatedClock();
  const network = new SimulatedNetwork(new SeededRandom(1));
  const join = (node: string, epoch: number): ReplicaRoster => {
    const own = { shard: 1, node, role: "leading", epoch, index: 0 } as const;
    return new ReplicaRoster(network.connect(node, clock), clock, () => own);
  };
  const old = join("a", 1);
  const next = join("b", 2);
  for (const news of ["{", "null", '{"shard":1}'])
    network.connect("c", clock).broadcast(Buffer.from(news));
  await clock.advance(500);
  assert.deepEqual([old.replicas.length, findShardLeader(old.replicas, 1)?.node], [2, "b"]);
  next.close();
  await clock.advance(4_000);
  assert.deepEqual([old.replicas.length, old.epochOf(1), old.epochOf(0)], [1, 2, 0]);
  old.close();
});

test("findShardMissingOnNode() returns a shard that has a leader and that the node does not follow yet", () => {
  const replica = (node: string, shard: number, role: "leading" | "following" | "joining") => {
    return { node, shard, role, epoch: 1, index: 1 };
  };
  const first = [
    replica("a", 0, "leading"),
    replica("a", 1, "leading"),
    replica("a", 2, "joining"),
  ];
  const all = [...first, replica("b", 0, "following")];
  assert.equal(findShardMissingOnNode(all, "b"), 1);
  assert.equal(findShardMissingOnNode([...all, replica("b", 1, "joining")], "b"), 1);
  assert.equal(findShardMissingOnNode([...all, replica("b", 1, "following")], "b"), undefined);
  const behind = { ...replica("b", 1, "following"), isCatchingUp: true };
  assert.equal(findShardMissingOnNode([...all, behind], "b"), 1);
  assert.equal(findShardMissingOnNode(all, "without processes"), undefined);
});
