import assert from "node:assert/strict";
import { test } from "node:test";
import type { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import {
  drainInbox,
  failTwice,
  groupSelector,
  orderedLimits,
  publishKeyed,
  startOrdered,
} from "../../../../test/support/ordered-group.ts";

type Release = readonly [(db: EngineFixture, deliveryId: string) => Promise<unknown>, string];

const first = { topic: "t", ids: ["a1"] };
const continuing = { perKey: { ...orderedLimits.perKey, onDead: "continue" } } as const;
const always: Record<string, Release> = {
  "a late ack": [({ events }, id) => events.settleEncoded(id, { ok: true }), "a2 a3"],
  "a seek": [({ events }) => events.seekGroup("g", "t", { position: "earliest" }), "a1 a2 a3"],
  "removing the limits": [({ events }) => events.limitGroup("g", "t", {}), "a2 a3"],
  "another tag": [
    ({ events }) => events.limitGroup("g", "t", { perKey: { tag: "other", ordered: true } }),
    "a2 a3",
  ],
};
const releases: Record<string, Record<string, Release>> = {
  retry: {
    ...always,
    "its next attempt": [(db) => db.advance(2000), "a1 a2 a3"],
    "cancel()": [({ events }) => events.cancel(first), "a2 a3"],
    "reschedule()": [({ events, now }) => events.reschedule(first, now), "a2 a3 a1"],
  },
  "dead letter": {
    ...always,
    "a redrive": [({ events }) => events.redriveDeadLetters(first), "a1 a2 a3"],
    "a purge": [({ events }) => events.purgeDeadLetters(first), "a2 a3"],
    "onDead: continue": [({ events }) => events.limitGroup("g", "t", continuing), "a2 a3"],
  },
};

for (const [holder, cases] of Object.entries(releases)) {
  for (const [name, [release, expected]] of Object.entries(cases)) {
    test(`a ${holder} holds its key through a kill, until ${name}`, async (t) => {
      const db = await startOrdered(t);
      await publishKeyed(db, "a1 a2 a3");
      const { received } = await db.subscribe();
      for (const ms of holder === "retry" ? [5100] : [5100, 2000, 20_000]) await db.advance(ms);
      await db.kill();
      await db.events.limitGroup("g", "t", orderedLimits);
      const inbox = await db.subscribe();
      await publishKeyed(db, "b1");
      assert.equal(await drainInbox(db, inbox), "b1");
      await release(db, received[0]?.deliveryId ?? "");
      await db.advance(1);
      assert.equal((await drainInbox(db, inbox)).replace(" b1", ""), expected);
      assert.deepEqual(await db.events.listBlockedKeys(groupSelector), { items: [] });
    });
  }
}

test("with onDead: continue, a redriven dead letter is the next of its key", async (t) => {
  const db = await startOrdered(t, continuing);
  await publishKeyed(db, "a1 a2 a3");
  const inbox = await db.subscribe();
  await failTwice(db, inbox);
  await db.events.redriveDeadLetters(first);
  await db.advance(10);
  assert.deepEqual(inbox.ids, ["a2"]);
  assert.equal(await drainInbox(db, inbox), "a2 a1 a3");
});

test("listBlockedKeys() returns pages, and rejects an invalid query", async (t) => {
  const db = await startOrdered(t);
  await publishKeyed(db, "a1 b1 a2 a3");
  await db.publish("untagged");
  await failTwice(db, await db.subscribe());
  const list = (more: object) => db.events.listBlockedKeys({ ...groupSelector, ...more });
  const { items, next } = await list({ limit: 1 });
  assert.deepEqual(items, [{ key: "a", id: "a1", waiting: 2 }]);
  assert.deepEqual(await list({ after: next }), { items: [{ key: "b", id: "b1", waiting: 0 }] });
  await assert.rejects(list({ after: "x" }), { code: "INVALID_ARGUMENT" });
  await assert.rejects(list({ group: "other" }), { code: "NOT_FOUND" });
});

test("limitGroup() rejects options that contradict the order", async (t) => {
  const db = await startOrdered(t);
  for (const wrong of [{ concurrency: 2 }, { onDead: "x" }, { ordered: false, onDead: "block" }]) {
    const perKey = { ...orderedLimits.perKey, ...(wrong as object) };
    await assert.rejects(db.events.limitGroup("g", "t", { perKey }), { code: "INVALID_ARGUMENT" });
  }
});

test("an index that is built in several steps holds the keys of all rows", async (t) => {
  const db = await startOrdered(t, {});
  const keys = Array.from({ length: 1100 }, (_, n) => String(n));
  const keyed = (id: string, k: string) => db.event(id, db.now, { meta: { k } });
  await db.events.publishBatch(keys.map((k) => keyed(`first ${k}`, k)));
  const inbox = await db.subscribe();
  while (inbox.ids.length > 0) await inbox.nackAll("First");
  await db.events.pauseGroup("g", "t", true);
  await db.events.limitGroup("g", "t", orderedLimits);
  await db.events.publishBatch([...keys, "free"].map((k) => keyed(`second ${k}`, k)));
  await db.events.pauseGroup("g", "t", false);
  assert.equal(await drainInbox(db, inbox), "second free");
});
