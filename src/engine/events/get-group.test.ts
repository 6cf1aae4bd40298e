/** getGroup() finds its topics in an index, which must follow every change of the groups. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CrashableDatabase } from "../../../test/support/crashable-database.ts";
import { GroupRegistry } from "../../models/events/groups/groups.ts";

const topicsOf = async ({ db }: CrashableDatabase) =>
  (await db.events.getGroup("g")).map(({ topic }) => topic).join();

test("getGroup() visits only the topics that have the group", async (t) => {
  const lives = await CrashableDatabase.start(t);
  for (let n = 0; n < 50; n++) await lives.db.events.createGroup(n === 7 ? "g" : "other", `t${n}`);
  const visits = t.mock.method(GroupRegistry.prototype, "of");
  assert.equal(await topicsOf(lives), "t7");
  assert.equal(visits.mock.callCount(), 1);
});

test("getGroup() follows deletions and restarts, and lists the oldest topic first", async (t) => {
  const lives = await CrashableDatabase.start(t);
  const { events } = lives.db;
  for (const topic of ["c", "b", "a", "t"]) await events.createGroup("g", topic);
  assert.equal(await topicsOf(lives), "t,c,b,a");
  await events.deleteGroup("g", "c");
  await events.deleteTopic("b");
  assert.equal(await topicsOf(lives), "t,a");
  await Promise.all([events.deleteGroup("g", "a"), events.createGroup("g", "a")]);
  for (const topic of ["a", "b"]) await events.createGroup("g", topic);
  assert.equal(await topicsOf(lives), "t,a,b");
  void lives.die();
  await lives.open();
  assert.equal(await topicsOf(lives), "t,a,b");
});
