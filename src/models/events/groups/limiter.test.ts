import assert from "node:assert/strict";
import { test } from "node:test";
import type { Transaction } from "../../../shard/transaction.ts";
import type { AlarmTarget } from "../timing/alarm.ts";
import { EventEncoder } from "../messages/event-encoder.ts";
import type { GroupLimits } from "./group-limits.ts";
import { GroupDeliveryLimiter } from "./limiter.ts";

/** Creates a limiter with a manual clock and a set of the keys that have parked events. */
function limiterOf(limits: GroupLimits) {
  const alarms = new Map<AlarmTarget, number>();
  const state = { now: 0, opened: 0, parked: new Set<string>(), alarms };
  const limiter = new GroupDeliveryLimiter(limits, {
    time: () => ({ now: state.now, wall: state.now }),
    wakeAt: (sleeper, at) => void state.alarms.set(sleeper, at),
    isParked: (key) => state.parked.has(key),
    onOpen: () => state.opened++,
  });
  return { limiter, state };
}

test("keyOf() is the value of the tag, short enough for a row's key", () => {
  const { limiter } = limiterOf({ perKey: { tag: "k", concurrency: 1 } });
  const keyOf = (meta: Record<string, string>): string | undefined => {
    const encoder = new EventEncoder();
    encoder.add({ topic: "t", id: "a", at: 1, payload: "x", meta });
    return limiter.keyOf(encoder.bytes.subarray(0, encoder.length));
  };
  assert.equal(keyOf({ a: "b", k: "ü", z: "" }), "ü");
  assert.equal(keyOf({ a: "b" }), undefined);
  const long = ["x", "y"].map((end) => keyOf({ k: "long".repeat(500) + end }) ?? "");
  assert.ok(long[0] !== long[1] && long.every((key) => key.length < 150));
});

test("a key is ready again when one of its events ends, if others are parked", () => {
  const { limiter, state } = limiterOf({ perKey: { tag: "k", concurrency: 1 } });
  assert.equal(limiter.admits("a"), true);
  limiter.begin("a");
  assert.equal(limiter.admits("a"), false);
  assert.equal(limiter.admits("b"), true);
  limiter.end("a");
  assert.deepEqual([...limiter.ready], [], "Nothing of it is parked");
  limiter.begin("a");
  state.parked.add("a");
  limiter.end("a");
  assert.deepEqual([...limiter.ready], ["a"]);
});

test("an exhausted rate wakes the group when it has capacity again", () => {
  const { limiter, state } = limiterOf({ rate: { events: 2, perMs: 100 } });
  limiter.begin(undefined);
  limiter.begin(undefined);
  assert.equal(limiter.capacity(), 0);
  const [[gate, at] = []] = state.alarms;
  assert.ok(at !== undefined && at >= 100 && at <= 101);
  state.now = at;
  gate?.wake(at);
  assert.ok(state.opened > 0);
  assert.equal(limiter.capacity(), 2);
});

test("the limiters of idle keys are discarded a few at a time", () => {
  const { limiter, state } = limiterOf({
    perKey: { tag: "k", rate: { events: 1, perMs: 60_000 } },
  });
  const rows = new Set<string>();
  let deletes = 0;
  const tx = {
    put: (row: string) => rows.add(row),
    delete: (row: string) => (deletes += Number(rows.delete(row))),
    useReserve: () => {},
    onUndone: () => {},
    onApplied: (run: () => void) => run(),
  } as unknown as Transaction;
  let deletesMax = 0;
  for (let n = 0; n < 30_000; n++) {
    state.now += 20;
    deletes = 0;
    limiter.begin(`k${n}`);
    limiter.end(`k${n}`);
    limiter.store(tx, "p");
    deletesMax = Math.max(deletesMax, deletes);
  }
  assert.ok(deletesMax > 0 && deletesMax < 10, `${deletesMax} deletes at once`);
  assert.ok(rows.size < 3 * 3000, `${rows.size} rows for 3,000 active keys`);
  assert.equal(limiter.admits("k27500"), false);
});
