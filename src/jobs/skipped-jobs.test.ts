/** Tests what waits for the jobs that a first worker skips because it starts at the end. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openLibrary } from "../../test/support/library-database.ts";

for (const group of ["workers", "other"]) {
  test(`a new group ${group} at the end counts the children that it skips as cancelled`, async (t) => {
    const db = await openLibrary(t);
    const { events } = db;
    const children = ["a", "b"].map((id) => ({ topic: "t", id, payload: "x" }));
    const join = { topic: "joins", id: "b", payload: "x" };
    await db.transact((tx) => tx.events.startBatch({ id: "b", children, join }));
    await db.clock.advance(100);
    let isWaiting = true;
    const stop = () => (isWaiting = false);
    events.result("t", "a", { waitMs: 60_000 }).then(stop, stop);
    events.work({ topic: "t", group, from: "latest" }, () => {});
    await db.clock.advance(100);
    assert.equal((await events.getBatch("b"))?.cancelled, 2);
    assert.equal(isWaiting, false);
  });
}
