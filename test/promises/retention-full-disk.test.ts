/** Retention frees space on a full disk, and reports the events that it cannot remove. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { Engine } from "../../src/engine/engine.ts";
import { SimulatedNode } from "../support/simulated-node.ts";

const topic = "t";
const ids = Array.from({ length: 300 }, (_, n) => `e${n}`);

/** Publishes 300 due events as one batch and fills the disk. */
async function filled(t: TestContext, payload: string) {
  const node = new SimulatedNode(1);
  const opened = { node, db: await node.open() };
  t.after(() => opened.db.close());
  const { events } = opened.db;
  await events.configureTopic(topic, { partitions: 1 });
  await events.publishBatch(ids.map((id) => ({ topic, id, at: 1, payload })));
  node.disk.setCapacity(node.disk.usedBytes + 5000);
  await node.clock.advance(2000);
  await events.publish({ topic: "other", id: "a", at: 2e12, payload: "x" });
  await node.clock.advance(2000);
  assert.match(opened.db.notWritable() ?? "", /Disk is full/);
  return opened;
}

/** Acknowledges the next events; returns their ids. */
async function finish(db: Engine, count: number): Promise<string[]> {
  const finished: string[] = [];
  for await (const event of db.events.subscribe({ topic, group: "g", from: "earliest" })) {
    await event.ack();
    if (finished.push(event.id) === count) break;
  }
  return finished;
}

async function retain(db: Engine, options = {}): Promise<readonly number[]> {
  const result = await db.events.runRetention({ topic, maxAgeMs: 0, ...options });
  return [result.eventsRemoved, result.eventsHeldBack];
}

test("on a full disk the finished part of a batch is removed, and the rest stays", async (t) => {
  const opened = await filled(t, "x".repeat(1000));
  const { node } = opened;
  assert.deepEqual(await retain(opened.db), [0, 300], "The topic has no group");
  await finish(opened.db, 100);
  assert.deepEqual(await retain(opened.db, { minOffset: 40 }), [40, 200]);
  assert.deepEqual(await retain(opened.db), [60, 200]);
  assert.deepEqual(await retain(opened.db), [0, 200]);

  node.die("power loss");
  node.disk.setCapacity(Number.MAX_SAFE_INTEGER);
  const db = (opened.db = await node.open());
  assert.equal(await db.events.get(topic, "e99"), undefined);
  assert.equal(await db.events.eventState(topic, "e100"), "ready");
  const again = await db.events.publish({ topic, id: "e0", at: 1, payload: "x" });
  assert.equal(again.duplicate, true);
  assert.deepEqual(await finish(db, 200), ids.slice(100));
  assert.deepEqual(await retain(db), [200, 0]);
});

test("on a full disk retention is not refused because it frees too little", async (t) => {
  const { db } = await filled(t, "x");
  await finish(db, 1);
  assert.deepEqual(await retain(db), [1, 299]);
});
