import assert from "node:assert/strict";
import { test } from "node:test";
import {
  drainInbox,
  orderedLimits,
  publishKeyed,
  startOrdered,
} from "../../../../test/support/ordered-group.ts";
import { RowStore } from "../../../../test/support/row-store.ts";
import { PostponedKeyTracker } from "./postponed-key-tracker.ts";

const outcome = { ok: false, error: "", delayMs: 60_000, isPostponed: true, postponesKey: true };

for (const limits of [orderedLimits, { perKey: { tag: "k", concurrency: 5 } }]) {
  test(`a key stays postponed through a kill: ${JSON.stringify(limits)}`, async (t) => {
    const db = await startOrdered(t, limits);
    await publishKeyed(db, "a1");
    const [first] = (await db.subscribe()).received;
    await db.events.settleEncoded(first?.deliveryId ?? "", outcome);
    await db.kill(10_000);
    await db.events.limitGroup("g", "t", limits);
    await publishKeyed(db, "a2 b1");
    const inbox = await db.subscribe();
    assert.equal(await drainInbox(db, inbox), "b1");
    await db.advance(49_999);
    assert.deepEqual(inbox.ids, []);
    await db.advance(1);
    assert.ok(inbox.attempts.every((attempt) => attempt === 1));
    assert.deepEqual((await drainInbox(db, inbox)).split(" ").sort(), ["a1", "a2"]);
  });
}

test("an event is still delivered after a late postponement was refused", async (t) => {
  const db = await startOrdered(t, {});
  await publishKeyed(db, "a1");
  const [first] = (await db.subscribe()).received;
  await db.kill();
  await assert.rejects(db.events.settleEncoded(first?.deliveryId ?? "", outcome), /no perKey/);
  assert.deepEqual((await db.subscribe()).ids, ["a1"]);
});

test("postpone() keeps the longer wait, and deletes expired rows", () => {
  const store = new RowStore();
  const keys = new PostponedKeyTracker(1, 2);
  for (const until of [900, 5]) store.run((tx) => keys.postpone(tx, "long", { now: 0, until }));
  for (let now = 0; now < 100; now++) {
    store.run((tx) => keys.postpone(tx, `k${now}`, { now, until: now + 1 }));
  }
  keys.load(store);
  assert.deepEqual(
    ["long", "k0", "k99"].map((key) => keys.until(key)),
    [900, undefined, 100],
  );
});
