/** The order of parked events in a group that is not `ordered`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CrashableDatabase } from "../../../../test/support/crashable-database.ts";
import { must } from "../../../base/assert.ts";
import { encodeKeyText, encodeKeyU48 } from "../../../base/key.ts";
import { GLOBAL_TOPIC_NAMESPACE_ID } from "../messages/topic-ref.ts";
import { parkedEventsPrefix } from "../topics/rows.ts";
import { ParkedEventQueue } from "./parked-queue.ts";

const keys = Array.from({ length: 20 }, (_, n) => `k${n}`);
const rounds = [1, 2, 3, 4, 5, 6];

for (const restarts of [false, true]) {
  test(`a key's parked events start by due time across partitions (restart: ${restarts})`, async (t) => {
    const lives = await CrashableDatabase.start(t);
    const topic = "spread";
    const limit = (events: number) =>
      lives.db.events.limitGroup("g", topic, {
        perKey: { tag: "k", rate: { events, perMs: 3_600_000 } },
      });
    await limit(1);
    await lives.work(() => {}, { topic, concurrency: 5 });
    for (const round of rounds) {
      await lives.db.events.publishBatch(
        keys.map((k) => ({ topic, id: `${round}-${k}`, payload: "x", in: 0, meta: { k } })),
      );
      await lives.advance(10);
    }
    lives.take();
    if (restarts) {
      await lives.close();
      await lives.open();
      await lives.work(() => {}, { topic, concurrency: 5 });
    }
    for (const round of rounds.slice(1)) {
      await limit(round);
      await lives.advance(10);
      const expected = keys.map((k) => `${round}-${k}@1`);
      assert.deepEqual(lives.take().split(" ").toSorted(), expected.toSorted());
    }
  });
}

for (const restarts of [false, true]) {
  test(`a key's parked events start by due time within a partition (restart: ${restarts})`, async (t) => {
    const lives = await CrashableDatabase.start(t);
    const limit = (events: number) =>
      lives.db.events.limitGroup("g", "t", {
        perKey: { tag: "k", rate: { events, perMs: 3_600_000 } },
      });
    await limit(1);
    await lives.work(() => {});
    for (const delay of [1, 40, 20, 30]) {
      const event = { topic: "t", id: `e${delay}`, payload: "x", meta: { k: "a" } };
      await lives.db.events.publish({ ...event, in: delay });
    }
    await lives.advance(100);
    if (restarts) {
      await lives.close();
      await lives.open();
      await lives.work(() => {});
    }
    await limit(4);
    await lives.advance(100);
    assert.equal(lives.take(), "e1@1 e20@1 e30@1 e40@1");
  });
}

test("parked rows have no due time in their keys while a node of an earlier release can lead", async (t) => {
  const lives = await CrashableDatabase.start(t);
  const { events, shardParts } = lives.db;
  const limit = (count: number) =>
    events.limitGroup("g", "t", {
      perKey: { tag: "k", rate: { events: count, perMs: 3_600_000 } },
    });
  const publish = async (id: string) => {
    await events.publish({ topic: "t", id, payload: "x", in: 0, meta: { k: "a" } });
    await lives.advance(10);
  };
  t.mock.method(shardParts.topics.model.capabilities, "supports", () => false);
  await limit(1);
  await lives.work(() => {});
  for (const id of ["e1", "e2"]) await publish(id);
  // An earlier release parks the next event, after it has become the leader.
  const group = must(shardParts.topics.model.groups.named(GLOBAL_TOPIC_NAMESPACE_ID, "g")[0]);
  const prefix = parkedEventsPrefix(group.topic.id, group.id, 0) + encodeKeyText("a");
  t.mock.method(ParkedEventQueue.prototype, "rowKey", () => prefix + encodeKeyU48(2));
  await publish("e3");
  await limit(3);
  await lives.advance(10);
  assert.equal(lives.take(), "e1@1 e2@1 e3@1");
});
