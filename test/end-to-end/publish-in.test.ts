/** Tests publishing with a relative delay, both embedded and over connect(). */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { AnyEventInput, Database } from "../../src/index.ts";
import { serveDatabase } from "../support/grpc-database.ts";

const event = { topic: "t", payload: "p" };
const delayMs = 60_000;

/** Publishes through each API in turn. */
async function publishAll(db: Pick<Database, "events" | "clock">): Promise<void> {
  await db.events.publish({ ...event, id: "one", in: delayMs });
  await db.events.publish({ ...event, id: "one", in: delayMs }, { replace: true });
  const batch = [
    { ...event, id: "of batch", in: delayMs },
    { ...event, id: "at", at: 1 },
  ];
  assert.equal((await db.events.publishBatch(batch)).published, 2);
}

test("publish() with `in` counts from now, alone, in batches and in transactions", async (t) => {
  const { database, remote } = await serveDatabase(t);
  for (const [name, db] of Object.entries({ database, remote })) {
    const from = db.clock.now();
    await publishAll(db);
    const until = db.clock.now();
    for (const id of ["one", "of batch"]) {
      const { at = 0 } = (await db.events.get("t", id)) ?? {};
      assert.ok(at >= from + delayMs && at <= until + delayMs, `${name}, ${id}: ${at - from}`);
    }
    await db.events.deleteTopic("t");
  }
  const { now } = await database.transact((tx) => {
    tx.events.publish({ ...event, id: "tx", in: delayMs });
    return tx;
  });
  await remote.transact((tx) => tx.events.publish({ ...event, id: "remote tx", in: delayMs }));
  for (const id of ["tx", "remote tx"]) {
    assert.equal((await database.events.get("t", id))?.at, now + delayMs, id);
  }
});

test("publish() without a time, or with in: 0, is due now", async (t) => {
  const { database, remote } = await serveDatabase(t);
  // Over the network, the client's clock is used.
  const clocks = [database.clock, remote.clock];
  const from = Math.min(...clocks.map((clock) => clock.now()));
  const now = { ...event, in: 0 };
  for (const [name, db] of Object.entries({ database, remote })) {
    await db.events.publish({ ...event, id: name });
    const batch = [
      { ...event, id: `${name} batch` },
      { ...now, id: `${name} 0` },
    ];
    assert.equal((await db.events.publishBatch(batch)).published, 2);
  }
  await database.transact((tx) => {
    tx.events.publish({ ...event, id: "tx" });
    tx.events.publish({ ...now, id: "tx 0" });
  });
  await remote.transact(async (tx) => {
    await tx.events.publish({ ...event, id: "remote tx" });
    await tx.events.publish({ ...now, id: "remote tx 0" });
  });
  const until = Math.max(...clocks.map((clock) => clock.now()));
  const stored: string[] = [];
  for await (const { id, at } of database.events.replay({ topic: "t" })) {
    assert.ok(at >= from && at <= until, `${id}: ${at - from}`);
    stored.push(id);
  }
  assert.equal(stored.length, 10);
});

test("publish() rejects an invalid delay, and a delay combined with a time", async (t) => {
  const { database, remote } = await serveDatabase(t);
  const wrong: readonly [fields: string, message: RegExp][] = [
    ['{"in": -1}', /^Event in must be a whole number of ms from 0 to \d+: got -1$/],
    ['{"in": 0.5}', /got 0\.5$/],
    ['{"in": "5"}', /^Event in must be .* got 5$/],
    ['{"in": 5, "at": 5}', /^Event has both "at" and "in": pass either a time or a delay$/],
    ['{"in": null}', /^Event in must be .* got null$/],
    ['{"at": null}', /^Event at must be an integer of Unix milliseconds: got null$/],
    ['{"in": 0, "delayMs": 60000}', /^Invalid event\.delayMs 60000: .* did you mean in\?$/],
    ['{"payload": null}', /^Event payload must be /],
  ];
  for (const db of [database, remote]) {
    for (const [fields, message] of wrong) {
      const given: AnyEventInput = { ...event, id: "a", ...JSON.parse(fields) };
      await assert.rejects(db.events.publish(given), { code: "INVALID_ARGUMENT", message });
      const { errors } = await db.events.publishBatch([{ ...event, id: "b", in: 0 }, given]);
      assert.equal(errors[0]?.index, 1);
      assert.match(errors[0]?.message ?? "", message);
    }
  }
});
