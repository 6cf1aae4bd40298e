import assert from "node:assert/strict";
import { test } from "node:test";
import { runAfterMicrotasks } from "./machine-time.ts";
import { Scheduler, TIME_SLICE_MS } from "./scheduler.ts";
import { STALL_MS } from "./stall-detector.ts";
import type { Stall, Work } from "./stall-detector.ts";

/** Returns a scheduler whose time passes only in spend(), which also logs who ran. */
function setUp() {
  let now = 0;
  const log: string[] = [];
  const soon = (run: () => void) => void setImmediate(run);
  const scheduler = new Scheduler({
    monotonic: () => now,
    soon,
    afterPromises: runAfterMicrotasks,
  });
  const spend = (name: string, ms = TIME_SLICE_MS): void => {
    now += ms;
    log.push(name);
  };
  const request = async (work: Work, slices: number): Promise<void> => {
    await scheduler.admit(work);
    const nextSlice = scheduler.join();
    for (let n = 0; n < slices; n++) {
      await nextSlice();
      spend(work.describe().operation);
    }
  };
  return { scheduler, log, spend, request, now: () => now };
}

function workOf(operation: string, client: object = {}): Work {
  return { client, describe: () => ({ operation, client: "ann" }) };
}

const nextTurn = () => new Promise((resolve) => setImmediate(resolve));
const count = (log: string[], name: string) => log.filter((each) => each === name).length;

test("urgent work of several turns waits for one slice, however many queries run", async () => {
  const { request, now } = setUp();
  const queries = Array.from({ length: 30 }, () => request(workOf("query"), 3));
  while (now() === 0) await nextTurn();
  const before = now();
  for (let hop = 0; hop < 4; hop++) await nextTurn();
  assert.ok(now() - before <= TIME_SLICE_MS, `${now() - before} ms`);
  await Promise.all(queries);
});

test("requests beyond a turn's share wait for later turns, in order", async () => {
  const { scheduler, log, spend } = setUp();
  const names = Array.from({ length: 9 }, (_, n) => String(n));
  const requests = names.map((name) => {
    const run = () => spend(name, 5);
    return scheduler.admit(workOf(name))?.then(run) ?? run();
  });
  assert.equal(log.length, 2);
  for (let before = log.length; before < names.length; before = log.length) {
    await nextTurn();
    assert.ok(log.length - before <= 2);
  }
  await Promise.all(requests);
  assert.deepEqual(log, names);
});

test("a client with many queries gets no more slices than a client with one", async () => {
  const { request, log } = setUp();
  const greedy = {};
  const many: Promise<void>[] = [];
  for (let n = 0; n < 10; n++, await nextTurn()) many.push(request(workOf("many", greedy), 10));
  const before = count(log, "many");
  await request(workOf("one"), 10);
  assert.ok(count(log, "many") - before <= 11);
  await Promise.all(many);
});

test("a light query overtakes heavy ones, which share their slices equally", async () => {
  const { request, log } = setUp();
  const names = Array.from({ length: 20 }, (_, n) => `heavy ${n}`);
  const heavy = names.map((name) => request(workOf(name), 60));
  while (log.length < 700) await nextTurn();
  const before = log.length;
  await request(workOf("light"), 5);
  assert.ok(log.length - before <= 10);
  const shares = names.map((name) => count(log.slice(500), name));
  assert.ok(Math.max(...shares) - Math.min(...shares) <= 2);
  await Promise.all(heavy);
});

test("neither upkeep nor a heavy query starves while new queries keep arriving", async () => {
  const { scheduler, request, spend, log } = setUp();
  const upkeep = async (): Promise<void> => {
    for (let n = 0; n < 100; n++) await scheduler.nextUpkeepSlice("expiry").then(() => spend("up"));
  };
  const state = { isOver: false };
  void Promise.all([upkeep(), request(workOf("heavy"), 60)]).then(() => (state.isOver = true));
  while (!state.isOver) {
    await Promise.all([1, 2, 3].map(() => request(workOf("new"), 2)));
    assert.ok(log.length < 1000);
  }
});

test("a stall names the request or the background work that held the thread", async () => {
  const { scheduler, spend } = setUp();
  const stalls: Stall[] = [];
  scheduler.stalls.onStall((stall) => stalls.push(stall));
  scheduler.enter(workOf("KEYS"));
  spend("first slice", STALL_MS + 1);
  scheduler.enter(workOf("GET"));
  await nextTurn();
  spend("the application", 500);
  await scheduler.nextUpkeepSlice("expiry");
  spend("slice", 200);
  await nextTurn();
  assert.deepEqual(stalls, [
    { operation: "KEYS", client: "ann", ms: STALL_MS + 1, processorMs: STALL_MS + 1 },
    { operation: "expiry", ms: 200, processorMs: 200 },
  ]);
});

test("a slice whose request is unknown is reported too", async () => {
  const { scheduler, spend } = setUp();
  const stalls: Stall[] = [];
  scheduler.stalls.onStall((stall) => stalls.push(stall));
  await scheduler.nextSlice();
  spend("slice", 200);
  await nextTurn();
  const operation = "a long request or background task";
  assert.deepEqual(stalls, [{ operation, ms: 200, processorMs: 200 }]);
});

test("while memory is short, long requests run in the order of their start", async () => {
  const { scheduler, log, request } = setUp();
  const memory = { isShort: false };
  scheduler.watchMemory(memory);
  const long: Promise<void>[] = [];
  for (const name of "abcd") {
    long.push(request(workOf(name), 4));
    await Promise.resolve();
  }
  while (log.length < 6) await nextTurn();
  memory.isShort = true;
  const late = Promise.resolve(scheduler.admit(workOf("late"))).then(() => log.push("-"));
  await Promise.all([...long, late]);
  assert.equal(log.join(""), "abcdabaabb-cccddd");
});

test("while the budget is nearly used, only seven long requests share the slices", async () => {
  const { scheduler, log, request } = setUp();
  scheduler.watchMemory({ isShort: false, isHigh: true });
  const long: Promise<void>[] = [];
  for (const name of "abcdefghi") {
    long.push(request(workOf(name), 4));
    await Promise.resolve();
  }
  await Promise.all(long);
  assert.match(log.join(""), /^aaaabbbb/);
  assert.ok(log.indexOf("e") < log.lastIndexOf("d"), "the last seven rotate");
});

for (const end of ["is durable", "fails", "takes too long"]) {
  test(`after a long slice, the next waits until an urgent write ${end}`, async () => {
    const { scheduler, log, spend, request } = setUp();
    const ends: Record<string, () => void> = {};
    const written = new Promise<void>((resolve, reject) => {
      Object.assign(ends, { "is durable": resolve, fails: reject });
    });
    const after = (delayMs: number, fire: () => void) => {
      assert.equal(delayMs, 20);
      ends["takes too long"] = fire;
      return { cancel: () => {} };
    };
    scheduler.expedite(written, { after });
    await request(workOf("short"), 2);
    await scheduler.nextUpkeepSlice("flush");
    spend("flush", 40);
    const query = request(workOf("query"), 1);
    for (let turn = 0; turn < 20; turn++) await nextTurn();
    await scheduler.joinAlone()();
    assert.deepEqual(log, ["short", "short", "flush"]);
    ends[end]?.();
    await query;
  });
}

test("requests get short turns while an urgent write is overdue, but not for long", async () => {
  const { scheduler, spend, now } = setUp();
  const hasShortTurnAfter = async (ms: number): Promise<boolean> => {
    await nextTurn();
    spend("waiting", ms);
    assert.equal(scheduler.admit(workOf("GET")), undefined);
    spend("GET", 2);
    return scheduler.areRequestsOver(now());
  };
  const timers = { after: () => assert.fail() };
  let end = () => {};
  scheduler.expedite(new Promise((resolve) => (end = resolve)), timers);
  assert.deepEqual([await hasShortTurnAfter(5), await hasShortTurnAfter(20)], [false, true]);
  end();
  assert.equal(await hasShortTurnAfter(0), false);
  scheduler.expedite(new Promise(() => {}), timers);
  assert.deepEqual([await hasShortTurnAfter(30), await hasShortTurnAfter(200)], [true, false]);
});

test("requests get shorter turns for ten seconds after a delivery", async () => {
  const { scheduler, spend, now } = setUp();
  const hasShortTurnAfter = async (ms: number): Promise<boolean> => {
    await nextTurn();
    spend("waiting", ms);
    assert.equal(scheduler.admit(workOf("SET")), undefined);
    spend("SET", 5);
    return scheduler.areRequestsOver(now());
  };
  assert.equal(await hasShortTurnAfter(0), false);
  scheduler.noteDelivery();
  assert.deepEqual([await hasShortTurnAfter(9000), await hasShortTurnAfter(1000)], [true, false]);
});

test("work that continues after I/O can be named, and a request keeps its name", async () => {
  const { scheduler, spend } = setUp();
  const names: string[] = [];
  scheduler.stalls.onStall(({ operation, client }) => names.push(`${operation} ${client}`));
  for (const before of [
    () => {},
    () => scheduler.nextSlice(),
    () => scheduler.enter(workOf("EXEC")),
  ]) {
    await before();
    scheduler.nameIfUnnamed("commit", "bob");
    spend("commit", 200);
    await nextTurn();
  }
  assert.deepEqual(names, ["commit bob", "commit bob", "EXEC ann"]);
});

test("slices wait for the expected calls of a transaction, but keep a third of the time", async () => {
  const { scheduler, log, spend, request, now } = setUp();
  const query = request(workOf("q"), 10);
  // Each round trip outlasts the turns that follow any slice.
  while (count(log, "q") < 10) {
    await nextTurn();
    spend(".", 1);
    scheduler.expectCall(now());
  }
  await query;
  assert.match(log.join(""), /^\.*(q\.{8}){9}q\.*$/);
});

test("an expected call that does not come delays slices by 2 ms, and no queued request", async () => {
  const { scheduler, log, spend, request, now } = setUp();
  const idleTurns = async (ms: number): Promise<void> => {
    spend("", ms);
    for (let turn = 0; turn < 10; turn++) await nextTurn();
  };
  await request(workOf("q"), 1);
  await nextTurn();
  scheduler.expectCall(now());
  const query = request(workOf("q"), 1);
  await idleTurns(1.5);
  assert.equal(count(log, "q"), 1);
  await idleTurns(0.5);
  assert.equal(count(log, "q"), 2);
  await query;
  scheduler.expectCall(now());
  await scheduler.joinAlone()();
});

test("a transaction that uses slices itself expects no call", async () => {
  const { scheduler, spend, now } = setUp();
  for (let slice = 0; slice < 3; slice++) {
    await scheduler.nextSlice();
    spend("long call");
    // Time stands still between the slices, so a wait would never end.
    scheduler.expectCall(now());
  }
  assert.equal(now(), 3 * TIME_SLICE_MS);
});
