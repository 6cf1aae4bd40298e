/** Groups with more keys than one step checks. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CrashableDatabase } from "../../../../test/support/crashable-database.ts";
import { EventOrderHeap } from "./event-order-heap.ts";
import { GroupDeliveryLimiter } from "./limiter.ts";
import { ParkedEventQueue } from "./parked-queue.ts";
import { CHECKED_KEYS_PER_STEP } from "./ready-keys.ts";

const KEYS = 3 * CHECKED_KEYS_PER_STEP;
const HOUR_MS = 3_600_000;
const keys = Array.from({ length: KEYS }, (_, n) => `k${n}`);

/** Tracks how often a method was called without a pause. */
function longestBurst(t: TestContext, prototype: object, name: string) {
  const original = Reflect.get(prototype, name);
  t.after(() => Reflect.set(prototype, name, original));
  const bursts = { current: 0, longest: 0 };
  Reflect.set(prototype, name, function (this: object, ...args: unknown[]) {
    if (bursts.current++ === 0) queueMicrotask(() => (bursts.current = 0));
    bursts.longest = Math.max(bursts.longest, bursts.current);
    return original.apply(this, args);
  });
  return bursts;
}

function publishRound(lives: CrashableDatabase, round: number, some = keys) {
  const event = (k: string) => ({
    topic: "t",
    id: `${round}-${k}`,
    payload: "x",
    in: 0,
    meta: { k },
  });
  return lives.settled(lives.db.events.publishBatch(some.map(event)));
}

/** Returns the ids that handlers get until a second passes without any. */
async function takeIds(lives: CrashableDatabase): Promise<string[]> {
  await lives.advance(1000);
  const ids = lives.take().match(/\S+(?=@)/g);
  return ids === null ? [] : [...ids, ...(await takeIds(lives))];
}

for (const ordered of [false, true]) {
  test(`keys at their limits are checked in steps, and keep their order (ordered: ${ordered})`, async (t) => {
    const lives = await CrashableDatabase.start(t);
    const limit = (events: number) => {
      const perKey = { tag: "k", ordered, rate: { events, perMs: HOUR_MS } };
      return lives.settled(lives.db.events.limitGroup("g", "t", { perKey }));
    };
    await limit(1);
    await publishRound(lives, 1);
    await publishRound(lives, 2);
    await lives.work(() => {}, { concurrency: 500 });
    assert.equal((await takeIds(lives)).length, KEYS);

    void lives.die();
    await lives.open();
    const checks = longestBurst(t, GroupDeliveryLimiter.prototype, "admits");
    const marks = longestBurst(t, ParkedEventQueue.prototype, "markReady");
    await lives.work(() => {}, { concurrency: 500 });
    assert.deepEqual(await takeIds(lives), []);
    assert.ok(checks.longest > 0);

    const last = keys.slice(-10);
    await Promise.all([limit(3), publishRound(lives, 3, last)]);
    const ids = await takeIds(lives);
    assert.equal(new Set(ids).size, KEYS + last.length);
    for (const key of last) assert.ok(ids.indexOf(`2-${key}`) < ids.indexOf(`3-${key}`), key);
    assert.ok(Math.max(checks.longest, marks.longest) < KEYS / 2, JSON.stringify([checks, marks]));
  });
}

async function withFailedFirstEvents(t: TestContext, maxAttempts: number) {
  const lives = await CrashableDatabase.start(t, maxAttempts);
  const limits = { perKey: { tag: "k", ordered: true } };
  await lives.settled(lives.db.events.limitGroup("g", "t", limits));
  await publishRound(lives, 1);
  await publishRound(lives, 2);
  await lives.work(
    (event) => (event.id.startsWith("1-") ? event.nack("x", { delayMs: HOUR_MS }) : undefined),
    { concurrency: 500 },
  );
  assert.equal((await takeIds(lives)).length, KEYS);
  return lives;
}

test("an atomic cancel releases the keys of an ordered group in steps", async (t) => {
  const lives = await withFailedFirstEvents(t, 3);
  const pushes = longestBurst(t, EventOrderHeap.prototype, "push");
  const cancelled = lives.db.transactAsync(async (tx) => {
    await tx.events.cancel({ topic: "t", prefix: "1-" });
  });
  await lives.settled(cancelled);
  assert.deepEqual(
    await takeIds(lives),
    keys.map((key) => `2-${key}`),
  );
  assert.ok(pushes.longest > 0 && pushes.longest < KEYS / 2, `${pushes.longest}`);
});

test("listBlockedKeys() builds the index of an ordered group in steps", async (t) => {
  const lives = await withFailedFirstEvents(t, 1);
  void lives.die();
  await lives.open();
  const pushes = longestBurst(t, EventOrderHeap.prototype, "push");
  const listed = lives.db.events.listBlockedKeys({ topic: "t", group: "g", limit: 1 });
  assert.deepEqual((await lives.settled(listed)).items, [{ key: "k0", id: "1-k0", waiting: 1 }]);
  assert.ok(pushes.longest > 0 && pushes.longest < KEYS / 2, `${pushes.longest}`);
});

test("declaring the same limits again checks no keys", async (t) => {
  const lives = await CrashableDatabase.start(t);
  const limit = () =>
    lives.db.events.limitGroup("g", "t", {
      perKey: { tag: "k", rate: { events: 1, perMs: HOUR_MS } },
    });
  await limit();
  for (const round of [1, 2]) await publishRound(lives, round, ["a"]);
  await lives.work(() => {});
  assert.deepEqual(await takeIds(lives), ["1-a"]);
  const checks = t.mock.method(GroupDeliveryLimiter.prototype, "admits");
  await limit();
  assert.deepEqual([await takeIds(lives), checks.mock.callCount()], [[], 0]);
});

for (const endless of [false, true]) {
  test(`a take that does not block waits up to 5 s for the check of keys (endless: ${endless})`, async (t) => {
    const lives = await CrashableDatabase.start(t);
    const { events } = lives.db;
    await events.limitGroup("g", "t", { perKey: { tag: "k", concurrency: 1 } });
    await publishRound(lives, 1, ["a"]);
    await lives.advance(1);
    // This many steps would check 300,000 parked keys.
    const times = endless ? Number.MAX_SAFE_INTEGER : 300;
    t.mock.method(ParkedEventQueue.prototype, "checkKeys", () => CHECKED_KEYS_PER_STEP, { times });
    const { taken } = events.takeEncoded({ topic: "t", group: "g", count: 1, waitMs: 0 });
    if (endless) await lives.advance(5000);
    assert.equal((await lives.settled(taken)).length, endless ? 0 : 1);
  });
}

test("limits apply if the caller changes its object and declares it again", async (t) => {
  const lives = await CrashableDatabase.start(t);
  const limits = { perKey: { tag: "k", rate: { events: 1, perMs: HOUR_MS } } };
  await lives.db.events.limitGroup("g", "t", limits);
  for (const round of [1, 2]) await publishRound(lives, round, ["a"]);
  await lives.work(() => {});
  assert.deepEqual(await takeIds(lives), ["1-a"]);
  limits.perKey.rate.events = 2;
  await lives.db.events.limitGroup("g", "t", limits);
  assert.deepEqual(await takeIds(lives), ["2-a"]);
});
