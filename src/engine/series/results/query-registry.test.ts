import assert from "node:assert/strict";
import { test } from "node:test";
import type { CancelSignal } from "../../../base/cancellation.ts";
import { SimulatedClock } from "../../../ports/simulated-clock.ts";
import { localQueryCaller } from "./query-caller.ts";
import type { QueryCaller } from "./query-caller.ts";
import { QueryRegistry, QUERY_EVICTION_IDLE_MS } from "./query-registry.ts";

const asked = { text: "SELECT v FROM m", database: "db" };

function reasonOf(signal: CancelSignal): string {
  const { reason }: { reason: unknown } = signal;
  return reason instanceof Error ? reason.message : String(reason);
}

test("kill() aborts a running query by its id, and rejects other ids", () => {
  const registry = new QueryRegistry(new SimulatedClock(), { timeoutMs: 0, concurrentMax: 0 });
  const { query, end } = registry.start(asked);
  registry.kill(BigInt(query.id));
  assert.equal(reasonOf(query.signal), "query interrupted");
  end();
  assert.throws(() => registry.kill(1n), { message: "no such query id: 1" });
  assert.deepEqual(registry.list(), []);
});

test("start() aborts a query at its timeout", async () => {
  const clock = new SimulatedClock();
  const registry = new QueryRegistry(clock, { timeoutMs: 1000, concurrentMax: 0 });
  const { query } = registry.start(asked);
  await clock.advance(999);
  assert.ok(!query.signal.aborted);
  await clock.advance(1);
  assert.equal(reasonOf(query.signal), "query-timeout limit exceeded");
});

test("start() refuses more queries than may run at once", () => {
  const registry = new QueryRegistry(new SimulatedClock(), { timeoutMs: 0, concurrentMax: 1 });
  const { end } = registry.start(asked);
  const message = "max-concurrent-queries limit exceeded(1, 1)";
  assert.throws(() => registry.start(asked), { message });
  end();
  registry.start(asked);
});

test("a query is aborted when its client disconnects, and by killAll()", () => {
  const registry = new QueryRegistry(new SimulatedClock(), { timeoutMs: 0, concurrentMax: 0 });
  const client = new AbortController();
  const first = registry.start(asked, client.signal);
  const second = registry.start(asked);
  client.abort();
  assert.ok(first.query.signal.aborted && !second.query.signal.aborted);
  registry.killAll();
  assert.ok(second.query.signal.aborted);
});

test("visibleTo() returns a user's own queries and those on readable databases", () => {
  const registry = new QueryRegistry(new SimulatedClock(), { timeoutMs: 0, concurrentMax: 0 });
  const queries: readonly (readonly [text: string, databases: readonly string[] | undefined])[] = [
    ["of a", ["a"]],
    ["of a and b", ["a", "b"]],
    ["of none", []],
    ["of administrators", undefined],
  ];
  for (const [text, databases] of queries) {
    registry.start({ text, database: "", sender: "user ann", databases });
  }
  const reported = (asker: Partial<QueryCaller>): string[] => {
    const mayRead = (name: string): boolean => name === "a";
    const who = { ...localQueryCaller, isAdmin: false, mayRead, ...asker };
    return registry.visibleTo(who).map(({ text }) => text);
  };
  const all = queries.map(([text]) => text);
  assert.deepEqual(reported({ isAdmin: true }), all);
  assert.deepEqual(reported({ id: "user ann" }), all);
  assert.deepEqual(reported({ id: "user bob" }), ["of a"]);
  assert.deepEqual(reported({ id: "user bob", mayRead: () => false }), []);
});

test("start() evicts the longest-idle query when all slots are taken", async () => {
  const clock = new SimulatedClock();
  const registry = new QueryRegistry(clock, { timeoutMs: 0, concurrentMax: 3 });
  const dropped: string[] = [];
  const first = registry.start({ ...asked, text: "first" });
  const second = registry.start({ ...asked, text: "second" });
  const third = registry.start({ ...asked, text: "third" });
  second.waits(() => dropped.push("second"));
  await clock.advance(1000);
  first.waits(() => dropped.push("first"));
  third.waits(() => dropped.push("third"));
  third.goesOn();
  await clock.advance(QUERY_EVICTION_IDLE_MS - 1001);
  assert.throws(() => registry.start(asked), { code: "OVERLOADED" }, "clients may be slow");
  await clock.advance(1001);
  registry.start(asked);
  assert.deepEqual(dropped, ["second"]);
  assert.equal(
    reasonOf(second.query.signal),
    "query aborted to make room for others: its result was not read for 6s",
  );
  registry.start(asked);
  assert.deepEqual(dropped, ["second", "first"]);
  assert.throws(() => registry.start(asked), { code: "OVERLOADED" }, "who works is not ended");
});

test("an idle query releases its slot at its timeout", async () => {
  const clock = new SimulatedClock();
  const registry = new QueryRegistry(clock, { timeoutMs: 1000, concurrentMax: 1 });
  let isDropped = false;
  registry.start(asked).waits(() => (isDropped = true));
  await clock.advance(1000);
  assert.ok(isDropped);
  assert.deepEqual(registry.list(), []);
});
