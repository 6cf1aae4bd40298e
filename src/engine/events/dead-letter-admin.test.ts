import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { hasCode } from "../../../test/support/test-shard.ts";
import type { DeadLetterQuery } from "./events-api.ts";
import { Scheduler, TIME_SLICE_MS } from "../../ports/scheduler.ts";

/** Turns the events with these ids into dead letters of group "g". */
async function withDead(t: TestContext, ids: readonly string[]): Promise<EngineFixture> {
  const db = await EngineFixture.start(t, { topic: { maxAttempts: 1 } });
  const inbox = await db.subscribe();
  await db.events.publishBatch(ids.map((id) => db.event(id)));
  await db.waitForIdle();
  while (inbox.received.length > 0) await inbox.nackAll("broken");
  await inbox.close();
  return db;
}

async function list(db: EngineFixture, query: Partial<DeadLetterQuery> = {}) {
  const { items, next } = await db.events.listDeadLetters({ topic: "t", ...query });
  return { ids: items.map(({ id }) => id).join(" "), next };
}

test("a dead letter is the event with its group, attempts, last error and time", async (t) => {
  const db = await withDead(t, ["a"]);
  const { items } = await db.events.listDeadLetters({ topic: "t" });
  const [letter] = items;
  assert.ok(letter);
  assert.equal(Buffer.from(letter.payload).toString(), "payload of a");
  const { id, group, attempts, lastError, deadAt, offset } = letter;
  assert.deepEqual([id, offset, group, attempts], ["a", 0, "g", 1]);
  assert.deepEqual([lastError, deadAt], ["broken", db.now]);
});

test("listDeadLetters() continues from a page token and rejects other tokens", async (t) => {
  const db = await withDead(t, ["a", "b", "c"]);
  const first = await list(db, { limit: 2 });
  assert.equal(first.ids, "a b");
  const second = await list(db, { limit: 2, after: first.next ?? "" });
  assert.deepEqual(second, { ids: "c", next: undefined });
  await db.events.configureTopic("u", {});
  const refused: readonly Partial<DeadLetterQuery>[] = [
    { after: "nonsense" },
    { after: "" },
    { topic: "u", after: first.next ?? "" },
    { limit: 0 },
    { limit: 10_001 },
  ];
  for (const query of refused) await assert.rejects(list(db, query), hasCode("INVALID_ARGUMENT"));
});

test("purge and redrive affect the selected dead letters and return the count", async (t) => {
  const db = await withDead(t, ["a", "b", "c", "d"]);
  assert.equal(await db.events.purgeDeadLetters({ topic: "t", ids: ["b", "x"] }), 1);
  assert.equal((await list(db)).ids, "a c d");
  assert.equal(await db.events.redriveDeadLetters({ topic: "t", group: "g", ids: ["a"] }), 1);
  assert.equal((await list(db)).ids, "c d");
  const inbox = await db.subscribe();
  assert.deepEqual([inbox.ids, inbox.attempts], [["a"], [1]]);
  assert.equal(await db.events.purgeDeadLetters({ topic: "t" }), 2);
  assert.equal(await db.events.purgeDeadLetters({ topic: "t" }), 0);
});

test("purge removes more dead letters than fit in one transaction", async (t) => {
  const db = await withDead(
    t,
    Array.from({ length: 2500 }, (_, k) => `e${k}`),
  );
  assert.equal(await db.events.purgeDeadLetters({ topic: "t" }), 2500);
  assert.equal(db.events.counts().deadLetters, 0);
});

test("a missing topic or group is NOT_FOUND", async (t) => {
  const db = await withDead(t, ["a"]);
  await assert.rejects(list(db, { topic: "x" }), hasCode("NOT_FOUND"));
  await assert.rejects(list(db, { group: "x" }), hasCode("NOT_FOUND"));
  await assert.rejects(
    db.events.purgeDeadLetters({ topic: "t", group: "x" }),
    hasCode("NOT_FOUND"),
  );
});

test("a redrive pauses while it searches other dead letters, or deleted ones", async (t) => {
  const ids = Array.from({ length: 2500 }, (_, n) => `e${n}`);
  const db = await withDead(t, ids);
  const pauses = t.mock.method(Scheduler.prototype, "nextSlice").mock;
  assert.equal(await db.events.redriveDeadLetters({ topic: "t", ids: ["e2499"] }), 1);
  assert.equal(pauses.callCount(), 2);
  assert.equal(await db.events.purgeDeadLetters({ topic: "t", ids: ids.slice(0, -2) }), 2498);
  pauses.resetCalls();
  assert.equal(await db.events.redriveDeadLetters({ topic: "t" }), 1);
  assert.equal(pauses.callCount(), 2);
});

test("a listing pauses among deleted dead letters, and returns a full page of its own moment", async (t) => {
  const ids = Array.from({ length: 2100 }, (_, n) => `e${n}`);
  const db = await withDead(t, ids);
  await db.events.purgeDeadLetters({ topic: "t", ids: ids.slice(0, -2) });
  const pauses = t.mock.method(Scheduler.prototype, "nextSlice").mock;
  let ms = db.clock.monotonic();
  const slowed = t.mock.method(db.clock, "monotonic", () => (ms += TIME_SLICE_MS)).mock;
  const page = list(db);
  slowed.restore();
  assert.equal(pauses.callCount(), 1);
  await db.events.deleteTopic("t");
  assert.deepEqual(await page, { ids: "e2098 e2099", next: undefined });
});

test("a listing pauses among groups without dead letters", async (t) => {
  const db = await withDead(t, ["a"]);
  await Promise.all(Array.from({ length: 1100 }, (_, n) => db.events.createGroup(`f${n}`, "t")));
  await db.waitForIdle();
  const pauses = t.mock.method(Scheduler.prototype, "nextSlice").mock;
  const page = list(db);
  assert.equal(pauses.callCount(), 1);
  assert.deepEqual(await page, { ids: "a", next: undefined });
});
