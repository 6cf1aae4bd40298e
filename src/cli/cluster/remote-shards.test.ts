import assert from "node:assert/strict";
import { test } from "node:test";
import type { ShardingStatus } from "../../sharding/shard-admin-service.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { formatShardsStatus, waitForShardMoves, waitForTopicMove } from "./remote-shards.ts";

const shard = { shard: 0, isUp: true, slots: 8192, plannedSlots: 8192, topics: 0, followers: [] };
const done: ShardingStatus = { isMoving: false, drainedNodes: [], shards: [shard] };

test("formatShardsStatus() has a line for each shard, with nodes if there are any", () => {
  assert.equal(
    formatShardsStatus(done),
    "SHARD  STATE  SLOTS  KEYS  TOPICS  DISK\n0      up     8192   -     0       -",
  );
  const shards = [
    { ...shard, keys: 7, diskBytes: 3e6, leader: "n1", pinnedTo: "n1", followers: ["n2", "n3"] },
    { ...shard, shard: 1, isUp: false, plannedSlots: 0 },
  ];
  assert.deepEqual(
    formatShardsStatus({ isMoving: true, problem: "No way", drainedNodes: ["n2"], shards }).split(
      "\n",
    ),
    [
      "SHARD  STATE  SLOTS      KEYS  TOPICS  DISK  LEADER             FOLLOWERS",
      "0      up     8192       7     0       3MB   n1 (pinned to n1)  n2 n3",
      "1      down   8192 -> 0  -     0       -     -                  -",
      "Drained: n2",
      "Move is blocked: No way",
    ],
  );
});

test("waitForShardMoves() tolerates an unreachable server for a while, and reports a persistent problem once", async () => {
  const clock = new SimulatedClock();
  const told: string[] = [];
  const read = async (): Promise<ShardingStatus> => {
    const seconds = clock.monotonic() / 1000;
    if (seconds < 20 || seconds > 60) throw new Error("No answer");
    return seconds < 50 ? { ...done, isMoving: true, problem: "Disk full" } : done;
  };
  const waiting = { read, clock, tell: (problem: string) => void told.push(problem) };
  const moved = waitForShardMoves(waiting);
  await clock.advance(61_000);
  assert.deepEqual([await moved, told], [done, ["Disk full"]]);
  const refused = assert.rejects(waitForShardMoves(waiting), /The change is stored and continues/);
  await clock.advance(61_000);
  await refused;
});

test("waitForTopicMove() repeats the request until the topic has moved, but not after a failure", async () => {
  let asked = 0;
  const again = async () => ({ ...done, isMoving: ++asked < 3 });
  const waiting = { clock: new SimulatedClock(), tell: () => {}, again };
  await waitForTopicMove({ ...waiting, read: async () => done });
  const failed = await waitForTopicMove({
    ...waiting,
    read: async () => ({ ...done, problem: "No" }),
  });
  assert.deepEqual([asked, failed.problem], [3, "No"]);
});

test("formatShardsStatus() names the shards that lack replicas", () => {
  const shards = [shard, { ...shard, shard: 1, holders: ["a", "b"], behind: ["b"] }];
  const shown = formatShardsStatus({
    ...done,
    shards,
    replicas: 2,
    zones: [{ node: "a", zone: "east" }],
  });
  const notes = ["Replicas: 2", "Shard 1 has 1 of 2: b down or catching up", "Zones: a east"];
  assert.deepEqual(shown.split("\n").slice(3), notes);
});
