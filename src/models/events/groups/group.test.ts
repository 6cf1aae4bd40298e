import assert from "node:assert/strict";
import { test } from "node:test";
import { ModelInbox } from "../../../../test/support/model-inbox.ts";
import { Group, GroupMember } from "./group.ts";
import { Topic } from "../topics/topic.ts";

const topic = new Topic("t", {
  id: 1,
  createdAt: 5,
  partitions: 1,
  retentionMs: 0,
  retentionBytes: 0,
  dedupTtlMs: 1000,
  maxAttempts: 3,
  ackTimeoutMs: 30_000,
  retryBackoffMs: 1000,
});

function newGroup(credits: Readonly<Record<string, number>>) {
  const group = new Group("g", topic, { id: 2, createdAt: 7, ephemeral: false });
  const join = (id: string, creditsOfIt: number): GroupMember => {
    const subscriber = new ModelInbox();
    const options = { id, group, subscriber, batchSize: 1, isReturning: false, handlers: 1 };
    const credit = { credits: creditsOfIt, creditsMax: 100 };
    const member = new GroupMember({ ...options, ...credit, partition: undefined });
    member.join();
    return member;
  };
  const members = Object.entries(credits).map(([id, count]) => join(id, count));
  return { group, members, line: () => Array.from(group.available, ({ id }) => id).join(" ") };
}

test("a member that receives a delivery moves to the end of the available members", () => {
  const { members, line } = newGroup({ a: 2, b: 2, c: 2 });
  assert.equal(line(), "a b c");
  members[0]?.hold(1);
  assert.equal(line(), "b c a");
});

test("a member without credits is unavailable until it has credits again", () => {
  const { members, line } = newGroup({ a: 1, b: 1 });
  members[0]?.hold(1);
  assert.equal(line(), "b");
  members[0]?.hold(-1);
  assert.equal(line(), "b a");
  assert.equal(members[0]?.credits, 1);
});

test("a blocked member is unavailable regardless of its credits", () => {
  const { members, line } = newGroup({ a: 1, b: 1 });
  const [first] = members;
  assert.ok(first);
  first.isBlocked = true;
  first.hold(-5);
  assert.equal(line(), "b");
  first.isBlocked = false;
  assert.equal(line(), "b a");
});

test("a member that left does not become available when its credits are freed", () => {
  const { group, members, line } = newGroup({ a: 1, b: 1 });
  members[0]?.leave();
  members[0]?.hold(-1);
  assert.equal(line(), "b");
  assert.deepEqual([...group.members.keys()], ["b"]);
});
