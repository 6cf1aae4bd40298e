/**
 * Checks that the module uses real time, whether fake timers were installed before or after it
 * loaded.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as loadedBefore from "./machine-time.ts";

type MachineTime = typeof loadedBefore;

const source = import.meta.resolve("./machine-time.js");
const trueNextTick = process.nextTick;
const trueSetImmediate = globalThis.setImmediate;

/** Imitate Jest's fake. It must still run callbacks, or the test runner would hang. */
function fakeNextTick(): void {
  process.nextTick = Object.assign(trueNextTick.bind(process), { clock: {} });
}

async function checkTime(time: MachineTime): Promise<void> {
  const start = time.monotonicTime();
  assert.ok(time.wallTime() > Date.UTC(2020));
  const order: string[] = [];
  const done = (what: string, begin: (resolve: () => void) => void): Promise<void> => {
    return new Promise<void>(begin).then(() => void order.push(what));
  };
  time.sleep(5, () => order.push("never")).cancel();
  await Promise.all([
    done("slept", (resolve) => time.sleep(20, resolve, { keepsAlive: true })),
    done("turn", time.runOnNextLoopTick),
    done("promises", time.runAfterMicrotasks),
    done("promise", (resolve) => void Promise.resolve().then(resolve)),
  ]);
  assert.deepEqual(order.toSorted(), ["promise", "promises", "slept", "turn"]);
  assert.ok(order.indexOf("promise") < order.indexOf("promises"));
  assert.ok(time.monotonicTime() - start >= 19);
}

/** Like lmdb-js, look up the global function at call time and again in the scheduled callback. */
async function checkTrueTimers(time: MachineTime): Promise<void> {
  const fake = globalThis.setImmediate;
  const done: string[] = [];
  await new Promise<void>((resolve) => {
    const result = time.withRealTimers(() => {
      clearImmediate(setImmediate(() => done.push("never")));
      setImmediate(() => setImmediate(resolve));
      return "result";
    });
    assert.equal(result, "result");
    assert.equal(globalThis.setImmediate, fake);
  });
  assert.deepEqual(done, []);
  assert.equal(globalThis.setImmediate, fake);
}

test("withTrueTicks() reinstalls the fake process.nextTick unless the program removed it", async (t) => {
  t.after(() => {
    process.nextTick = trueNextTick;
  });
  const fake = (process.nextTick = trueNextTick.bind(process));
  const { withRealNextTick: withTrueTicks } = loadedBefore;
  const both = [1, 2].map(() => withTrueTicks(async () => assert.notEqual(process.nextTick, fake)));
  await Promise.all(both);
  assert.equal(process.nextTick, fake);
  await withTrueTicks(async () => {
    process.nextTick = trueNextTick;
  });
  assert.equal(process.nextTick, trueNextTick);
});

test("time and ticks are real without fake timers", async () => {
  await checkTime(loadedBefore);
  await checkTrueTimers(loadedBefore);
});

for (const when of ["before", "after"] as const) {
  test(`time and ticks are real with fake timers, loaded ${when} them`, async (t) => {
    t.mock.timers.enable({ apis: ["setTimeout", "setInterval", "setImmediate", "Date"], now: 0 });
    fakeNextTick();
    t.after(() => {
      process.nextTick = trueNextTick;
    });
    assert.notEqual(globalThis.setImmediate, trueSetImmediate);
    const isBefore = when === "before";
    // A different URL loads a fresh instance of the module.
    const time = isBefore ? loadedBefore : ((await import(`${source}?fake`)) as MachineTime);
    await checkTime(time);
    await checkTrueTimers(time);
    assert.equal(Date.now(), 0);
  });
}
