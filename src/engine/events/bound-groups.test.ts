/** A binding's consumer group is reserved for that binding. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSeriesEngine, measurementRows } from "../../../test/support/series-engine.ts";
import type { NamespaceEventsApi } from "./events-service.ts";

const silent = { deliver: () => true, ended: () => {} };

type Operation = readonly [what: string, run: (events: NamespaceEventsApi) => Promise<unknown>];

const group = "binding:1:b";
const joining: readonly Operation[] = [
  ["subscribe", async (events) => events.subscribe({ topic: "t", group })],
  ["subscribeEncoded", (events) => events.subscribeEncoded({ topic: "t", group }, silent)],
  [
    "takeEncoded",
    async (events) => events.takeEncoded({ topic: "t", group, count: 1, waitMs: 1 }).taken,
  ],
  ["createGroup", (events) => events.createGroup(group, "t")],
];
const changing: readonly Operation[] = [
  ["seekGroup", (events) => events.seekGroup(group, "t", { position: "latest" })],
  ["pauseGroup", (events) => events.pauseGroup(group, "t", true)],
  ["deleteGroup", (events) => events.deleteGroup(group, "t")],
];

test("the group of a binding cannot be joined, moved, paused or deleted by others", async () => {
  const db = await openSeriesEngine();
  const { events } = db.engine;
  await events.publish({ topic: "t", id: "1", at: db.engine.clock.now(), payload: '{"v":1}' });
  const message = /^Group binding:1:b belongs to the binding b of time series/;
  const refused = { code: "PERMISSION_DENIED", message };
  for (const [what, run] of joining) await assert.rejects(run(events), refused, what);
  await db.ask("CREATE BINDING b ON db FROM TOPIC t INTO m");
  for (const [what, run] of [...joining, ...changing]) {
    await assert.rejects(run(events), refused, what);
  }
  // A group that was paused under an earlier version can continue.
  await events.pauseGroup(group, "t", false);
  await db.pass(1000);
  assert.deepEqual(await measurementRows(db, "m"), ["0 1"]);
  await db.ask("DROP BINDING b ON db");
  for (const [, run] of changing) await run(events);
  assert.deepEqual(await events.getGroup(group), []);
  await db.engine.close();
});
