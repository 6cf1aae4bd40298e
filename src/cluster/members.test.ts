import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { encodeHeartbeat, ClusterMembers } from "./members.ts";
import type { Heartbeat } from "./members.ts";

function news(node: string, index: number, more: Partial<Heartbeat> = {}): Buffer {
  return encodeHeartbeat({ node, index, applied: index, isJoining: false, ...more });
}

test("ClusterMembers counts the nodes that are better candidates than this node", async () => {
  const clock = new SimulatedClock();
  const members = new ClusterMembers(clock, "b");
  members.receive(news("a", 10));
  members.receive(news("b", 99));
  members.receive(news("c", 12));
  members.receive(news("d", 50, { isJoining: true }));
  members.receive(Buffer.from("noise"));
  for (const [index, better] of [
    [9, 2],
    [10, 2],
    [11, 1],
    [12, 0],
    [13, 0],
  ] as const) {
    assert.equal(members.countBetterCandidates(index), better, `at record ${index}`);
  }
  assert.equal(members.newestIndex, 12, "the rows of a node that joins may be of another history");
  assert.equal(members.countBetterCandidates(10, "c"), 1);
  await clock.advance(4_000);
  assert.equal(members.countBetterCandidates(0), 0);
});

test("ClusterMembers reports whether a node recently announced that it leads", async () => {
  const clock = new SimulatedClock();
  const members = new ClusterMembers(clock, "b");
  members.receive(news("a", 10, { leads: true }));
  members.receive(news("c", 10));
  assert.deepEqual([members.isLeading("a", 100), members.isLeading("c", 100)], [true, false]);
  await clock.advance(200);
  assert.equal(members.isLeading("a", 100), false);
});

test("ClusterMembers learns from heartbeats whether the cluster has had a leader", () => {
  for (const [heartbeat, expected] of [
    [{ role: "following", hasHadLeader: false }, false],
    [{ role: "taking over", leads: true }, false],
    [{ role: "following", hasHadLeader: true }, true],
    [{ role: "leading" }, true],
  ] as const) {
    const members = new ClusterMembers(new SimulatedClock(), "b");
    members.receive(news("a", 10, heartbeat));
    members.receive(news("c", 10));
    assert.equal(members.hasHadLeader, expected, JSON.stringify(heartbeat));
  }
});

test("ClusterMembers retains the log for nodes that were seen in the last hour", async () => {
  const clock = new SimulatedClock();
  const members = new ClusterMembers(clock, "b");
  assert.equal(members.neededFrom, 1, "no other node may have what is trimmed");
  members.receive(news("a", 10, { applied: 4 }));
  await clock.advance(3_000_000);
  members.receive(news("c", 12, { applied: 8 }));
  assert.equal(members.neededFrom, 5);
  await clock.advance(700_000);
  assert.equal(members.neededFrom, 9);
  await clock.advance(3_600_000);
  assert.equal(members.neededFrom, 1);
});

test("ClusterMembers prefers candidates whose disks are not full", () => {
  const members = new ClusterMembers(new SimulatedClock(), "b");
  members.receive(news("a", 5, { isFull: true }));
  members.receive(news("c", 5));
  assert.equal(members.countBetterCandidates(5), 0);
  members.isFull = true;
  assert.equal(members.countBetterCandidates(9), 1);
});
