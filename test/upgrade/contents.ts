/**
 * Writes a sample of every basic kind of data, and checks that it survives an upgrade.
 *
 * `writeBaseContents()` uses only features of the first release, so that this release can run it.
 * `writeLaterFeatures()` adds later features. The written data must never change, because archived
 * directories contain it and must open in all later versions.
 */
import assert from "node:assert/strict";
import type { DatabaseWithoutJobs } from "../../src/engine/library/database-api.ts";

const far = Date.UTC(2090, 0, 1);
const limits = { concurrency: 2, perKey: { tag: "to", concurrency: 1 } };
const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

export async function writeBaseContents(db: DatabaseWithoutJobs): Promise<void> {
  await db.events.configureTopic("jobs", { partitions: 2, maxAttempts: 1 });
  await db.events.publishBatch(
    range(20).map((n) => ({ topic: "jobs", id: `later-${n}`, at: far + n, payload: `p${n}` })),
  );
  const due = { topic: "jobs", at: 1, payload: "p" };
  await db.events.publishBatch(
    range(4).map((n) => ({ ...due, id: `now-${n}`, meta: { n: `${n}` } })),
  );
  let handled = 0;
  for await (const event of db.events.subscribe({ topic: "jobs", group: "workers" })) {
    if (event.id === "now-0") await event.nack("It is broken");
    else await event.ack();
    if (++handled === 4) break;
  }
  await db.events.publish({ topic: "jobs", id: "waiting", at: 1, payload: "w" });
  await db.events.schedule({ topic: "jobs", name: "yearly", cron: "0 0 1 1 *", payload: "y" });
  await db.events.pauseSchedule("jobs", "yearly", true);
  await db.namespaces.create("shop");
  await db.keys.set("text", "value");
  await db.keys.set("expiring", "value", { px: far - Date.now() });
  await db.namespace("shop").keys.hash.set("hash", { a: "1", b: "2" });
  await db.zmap().set("order:1", "ann");
}

/** Makes the final write before the process is killed, so that it exists only in the log. */
export async function writeLogOnlyKey(db: DatabaseWithoutJobs): Promise<void> {
  await db.keys.set("last", "value");
}

/** Writes data for features that the first release did not have. */
export async function writeLaterFeatures(db: DatabaseWithoutJobs): Promise<void> {
  await db.events.publish({ topic: "mail", id: "urgent", at: 1, payload: "p", priority: 5 });
  await db.events.createGroup("senders", "mail");
  await db.events.limitGroup("senders", "mail", limits);
  await db.events.pauseGroup("senders", "mail", true);
}

export async function checkBaseContents(db: DatabaseWithoutJobs): Promise<void> {
  const { items } = await db.events.listPending({ topic: "jobs", limit: 100 });
  const pending = items.filter(({ id }) => id.startsWith("later-"));
  assert.deepEqual(
    pending.map(({ id, at, payload }) => [id, at, Buffer.from(payload).toString()]),
    range(20).map((n) => [`later-${n}`, far + n, `p${n}`]),
  );
  const dead = await db.events.listDeadLetters({ topic: "jobs" });
  assert.deepEqual(
    dead.items.map(({ id, attempts, lastError, meta }) => [id, attempts, lastError, meta]),
    [["now-0", 1, "It is broken", { n: "0" }]],
  );
  for await (const event of db.events.subscribe({ topic: "jobs", group: "workers" })) {
    assert.deepEqual([event.id, event.attempt], ["waiting", 1]);
    await event.ack();
    break;
  }
  const again = { topic: "jobs", id: "now-1", at: 1, payload: "p" };
  assert.equal((await db.events.publish(again)).duplicate, true);
  const schedules = await db.events.listSchedules("jobs");
  assert.deepEqual(
    schedules.map(({ name, paused }) => [name, paused]),
    [["yearly", true]],
  );
  assert.equal(String(await db.keys.get("text")), "value");
  assert.equal(String(await db.keys.get("last")), "value");
  assert.ok(((await db.keys.ttl("expiring")) ?? 0) > 0);
  const hash = await db.namespace("shop").keys.hash.getAll("hash");
  assert.deepEqual(
    hash.map(({ field, value }) => `${field}=${value}`),
    ["a=1", "b=2"],
  );
  assert.equal(String(await db.zmap().get("order:1")), "ann");
}

export async function checkLaterFeatures(db: DatabaseWithoutJobs): Promise<void> {
  const [senders] = await db.events.getGroup("senders");
  assert.deepEqual(senders?.limits, limits);
  assert.equal(senders?.paused, true);
  await db.events.pauseGroup("senders", "mail", false);
  for await (const event of db.events.subscribe({ topic: "mail", group: "senders" })) {
    assert.deepEqual([event.id, event.priority], ["urgent", 5]);
    await event.ack();
    break;
  }
}
