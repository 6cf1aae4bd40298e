/** When the wall clock jumps, due times follow it, but timeouts and backoffs do not. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../support/engine-fixture.ts";
import { SimulatedNode } from "../support/simulated-node.ts";

const hour = 3_600_000;

test("a forward clock step does not expire the ack timeout", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publish("a");
  const inbox = await db.subscribe();
  db.clock.step(hour);
  await db.advance(29_000);
  await inbox.ack(inbox.received[0]);
  await db.advance(hour);
  assert.deepEqual(inbox.attempts, [1]);
});

test("a backward clock step extends neither the ack timeout nor the backoff", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publish("a");
  const inbox = await db.subscribe();
  db.clock.step(-hour);
  await db.advance(30_000);
  await db.advance(1000);
  assert.deepEqual(inbox.attempts, [1, 2]);
  await inbox.nack(inbox.received[1]);
  db.clock.step(-hour);
  await db.advance(30_000);
  // This retry was stored before the step, so it waits for its original time.
  await db.advance(hour);
  assert.deepEqual(inbox.attempts.slice(0, 3), [1, 2, 3]);
});

test("an event published after the clock is set back fires by the new clock", async (t) => {
  const db = await EngineFixture.start(t);
  const inbox = await db.subscribe();
  inbox.isAcking = true;
  const due = db.now + 1000;
  await db.publish("a", due);
  db.clock.step(-hour);
  await db.advance(2000);
  assert.deepEqual(inbox.ids, []);
  await db.publish("now");
  await db.waitForIdle();
  assert.deepEqual(inbox.ids, ["now"]);
  await db.advance(hour - 1001);
  assert.deepEqual(inbox.ids, ["now"]);
  await db.advance(1);
  assert.deepEqual(inbox.ids, ["now", "a"]);
});

test("an event that is due when the clock is set back fires once", async (t) => {
  const db = await EngineFixture.start(t);
  const inbox = await db.subscribe();
  inbox.isAcking = true;
  const before = db.now;
  db.clock.step(-hour);
  // Shard time stays at `before`: the due time of "now", and the schedule time of "later".
  await db.events.publishBatch([db.event("now", db.now), db.event("later", before)]);
  await db.waitForIdle();
  assert.deepEqual(inbox.ids, ["now"]);
  await db.advance(hour);
  assert.deepEqual(inbox.ids, ["now", "later"]);
});

test("a write made with a clock a year ahead does no harm once the clock is corrected", async () => {
  const year = 365 * 24 * hour;
  const node = new SimulatedNode(1);
  const start = node.clock.now();
  const done = async <T>(work: Promise<T>): Promise<T> => {
    await node.clock.advance(0);
    return work;
  };
  let db = await node.open();
  const event = { topic: "t", id: "a", payload: "p", at: start };
  await done(db.events.publish(event));
  await done(db.series("s").createDatabase());
  const policy = "CREATE RETENTION POLICY month ON s DURATION 30d REPLICATION 1 DEFAULT";
  await done(db.series("s").query(policy));
  node.clock.step(year);
  await done(db.keys.set("wrong", "x"));
  node.clock.step(-year);
  await done(db.close());
  node.die("kill");
  db = await node.open();
  assert.match(node.warnings.join(), /The system time is .* but the newest record was written at/);

  const now = node.clock.now();
  assert.equal(await done(db.transact((tx) => tx.now)), now);
  assert.equal((await db.stats()).clockBehindMs, year);
  assert.equal((await done(db.events.publish(event))).duplicate, true);
  await done(db.keys.set("short", "x", { px: 1000 }));
  await done(db.series("s").write(`m f=1\nm f=2 ${now - hour}000000`));
  const [series] = await done(db.series("s").query("SELECT f FROM m"));
  const points = series?.rows.map((row) => [Number(row["time"]), row["f"]]);
  assert.deepEqual(points, [
    [now - hour, 2],
    [now, 1],
  ]);
  const fired: string[] = [];
  db.events.work({ topic: "t", group: "g" }, ({ id }) => void fired.push(id));
  await done(db.events.publish({ ...event, id: "b", at: now + 1000 }));
  await node.clock.advance(2000);
  assert.deepEqual(fired, ["a", "b"]);
  assert.equal(await done(db.keys.get("short")), undefined);
  await done(db.close());
});
