import assert from "node:assert/strict";
import { test } from "node:test";
import { status } from "@grpc/grpc-js";
import { serveFakeEvents } from "../../../../test/support/grpc-fixture.ts";

const service = "ConsumerGroupService";
const stored = {
  group_id: "g",
  topic: "orders",
  partitions: [0],
  committed_offsets: { 0: 5 },
  member_offsets: { m: 7 },
  last_rebalance_ts: 1,
  lag: { 0: 2 },
  paused: false,
  limits: {
    all: { concurrency: 0, rate_events: 0, rate_per_ms: 0 },
    per_key: null,
    tag: "",
    ordered: false,
    on_dead: "",
  },
};

test("GetConsumerGroup returns the group, or NOT_FOUND if the topic lacks it", async (t) => {
  const { caller } = await serveFakeEvents(t);
  assert.deepEqual(await caller.call(service, "GetConsumerGroup", { group_id: "g" }), stored);
  for (const request of [{ group_id: "unknown" }, { group_id: "g", topic: "other" }]) {
    const missing = caller.call(service, "GetConsumerGroup", request);
    await assert.rejects(missing, { code: status.NOT_FOUND });
  }
});

test("CreateConsumerGroup and ListConsumerGroups create and list groups", async (t) => {
  const { caller } = await serveFakeEvents(t);
  const created = await caller.call(service, "CreateConsumerGroup", {
    group_id: "g",
    topic: "orders",
  });
  assert.deepEqual(created, { success: true, error: "", error_code: "", group: stored });
  assert.deepEqual(await caller.call(service, "ListConsumerGroups"), { groups: [stored] });
  const other = { topic: "other", group_id: "g" };
  assert.deepEqual(await caller.call(service, "ListConsumerGroups", other), { groups: [] });
});

test("RebalanceConsumerGroup gives every member all partitions", async (t) => {
  const { caller } = await serveFakeEvents(t);
  const request = { group_id: "g", member_ids: ["a", "b"] };
  const answer = await caller.call(service, "RebalanceConsumerGroup", request);
  assert.deepEqual([answer["success"], answer["partition_assignments"]], [true, { a: -1, b: -1 }]);
  const unknown = await caller.call(service, "RebalanceConsumerGroup", { group_id: "unknown" });
  assert.deepEqual([unknown["success"], unknown["error_code"]], [false, "NOT_FOUND"]);
});

test("CommitOffset and SeekGroup move the group to the requested position", async (t) => {
  const { caller, events } = await serveFakeEvents(t);
  const group = { group_id: "g", topic: "orders" };
  await caller.call(service, "CommitOffset", { ...group, partition_id: 2, offset: 9 });
  assert.deepEqual(events.lastOptions["seekGroup"], { partition: 2, position: { offset: 9 } });
  const seeks: readonly (readonly [object, object])[] = [
    [{ offset: -1 }, { position: "latest" }],
    [{ offset: 0 }, { position: { offset: 0 } }],
    [
      { due_ts: 5, partition_id: 0 },
      { position: { time: 5 }, partition: 0 },
    ],
    [{ due_ts: 5, partition_id: -1 }, { position: { time: 5 } }],
  ];
  for (const [request, asked] of seeks) {
    await caller.call(service, "SeekGroup", { ...group, ...request });
    assert.deepEqual(events.lastOptions["seekGroup"], asked);
  }
  for (const position of [{}, { offset: 1, due_ts: 1 }]) {
    const wrong = caller.call(service, "SeekGroup", { ...group, ...position });
    await assert.rejects(wrong, { code: status.INVALID_ARGUMENT });
  }
});

test("DeleteGroup reports whether the group existed", async (t) => {
  const { caller } = await serveFakeEvents(t);
  assert.deepEqual(await caller.call(service, "DeleteGroup", { group_id: "g" }), { deleted: true });
});
