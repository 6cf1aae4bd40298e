import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture, T0 } from "../../../test/support/engine-fixture.ts";
import type { EventActivityNotice } from "../../models/events/history/topic-watchers.ts";

const topic = "t";
const DAY_MS = 86_400_000;
const lifeOf = (db: EngineFixture, id: string) =>
  db.engine.monitors.of("global").eventDetails(topic, id);
const kindsOf = async (db: EngineFixture, id: string) => {
  return (await lifeOf(db, id))?.history.map(({ kind }) => kind);
};

test("the history has every attempt and change, also after a restart", async (t) => {
  const db = await EngineFixture.start(t, { topic: { maxAttempts: 2 } });
  await db.publish("a", T0 + 9000);
  await db.events.reschedule({ topic, ids: ["a"] }, T0 + 100);
  const inbox = await db.subscribe({ subscriptionId: "m" });
  await db.advance(100);
  await db.advance(30);
  await inbox.nackAll("first");
  const [group] = (await lifeOf(db, "a"))?.whereabouts?.groups ?? [];
  assert.deepEqual(
    [group?.state, group?.lastError, group?.nextAt],
    ["retrying", "first", T0 + 1130],
  );
  await db.advance(1000);
  await inbox.nackAll("second");
  await db.events.redriveDeadLetters({ topic });
  await db.advance(5);
  await inbox.ackAll();
  await db.kill();
  const life = await lifeOf(db, "a");
  assert.equal(life?.whereabouts?.state, "acknowledged");
  assert.deepEqual(await kindsOf(db, "a"), ["moved", "failed", "dead", "redriven", "acknowledged"]);
  const attempt = { group: "g", member: "m", attempt: 1, startedAt: T0 + 100 };
  assert.deepEqual(life?.history.slice(0, 2), [
    { time: T0, kind: "moved", from: T0 + 9000, to: T0 + 100 },
    { time: T0 + 130, kind: "failed", ...attempt, error: "first", nextAt: T0 + 1130 },
  ]);
});

test("an event that is done at once leaves no row; its times are in memory", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publish("a");
  const inbox = await db.subscribe();
  await db.advance(40);
  await inbox.ackAll();
  const [note] = (await lifeOf(db, "a"))?.history ?? [];
  assert.ok(note?.kind === "acknowledged");
  assert.deepEqual([note.startedAt, note.time], [T0, T0 + 40]);
  await db.kill();
  assert.deepEqual(await kindsOf(db, "a"), []);
});

test("an event's cancellation is remembered for a week", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publish("a", T0 + 5000);
  await db.events.cancel({ topic, ids: ["a"] });
  await db.advance(3 * DAY_MS);
  await db.publish("a");
  await db.events.cancel({ topic, ids: ["a"] });
  await db.advance(4 * DAY_MS);
  assert.deepEqual(await kindsOf(db, "a"), ["cancelled", "cancelled"]);
  await db.advance(DAY_MS + 120_000);
  assert.deepEqual(await kindsOf(db, "a"), ["cancelled"]);
  await db.advance(4 * DAY_MS);
  assert.equal(await lifeOf(db, "a"), undefined);
});

test("a flood of changes is recorded only in part", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publishRange(0, 3000, T0 + 5000);
  assert.equal(await db.events.cancel({ topic, prefix: "e" }), 3000);
  assert.deepEqual(
    [await kindsOf(db, "e0"), await kindsOf(db, "e2999")],
    [["cancelled"], undefined],
  );
});

test("a watcher receives fired and settled events, and the number it missed", async (t) => {
  const db = await EngineFixture.start(t, { topic: { maxAttempts: 1 } });
  const heard: EventActivityNotice[] = [];
  let ends = 0;
  const watcher = {
    notice: (notice: EventActivityNotice) => void heard.push(notice),
    ended: () => void ends++,
  };
  db.engine.monitors.of("global").watch(topic, watcher);
  const inbox = await db.subscribe();
  await db.publishRange(0, 2, T0 + 5);
  await db.advance(5);
  const [first, second] = inbox.take();
  await inbox.ack(first);
  await inbox.nack(second, "no");
  const lines = heard.splice(0).map(({ kind, id }) => `${kind} ${id}`);
  assert.deepEqual(lines, ["fired e0", "fired e1", "acknowledged e0", "dead e1"]);
  await db.advance(1000);
  await db.publishRange(2, 702);
  await db.advance(1000);
  await db.publish("last");
  await db.waitForIdle();
  assert.deepEqual([heard.length, heard.at(-1)?.id, heard.at(-1)?.skipped], [501, "last", 200]);
  await db.events.deleteTopic(topic);
  assert.equal(ends, 1);
});
