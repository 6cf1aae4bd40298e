import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { CursorRegistry } from "./cursor-registry.ts";

/** The test cursors are strings. The cursor "busy" counts as in use. */
function registryOf(...names: string[]) {
  const clock = new SimulatedClock();
  const closed: string[] = [];
  const registry = new CursorRegistry<string, string>(clock, {
    countMax: 3,
    idleMs: 100,
    close: (name) => closed.push(name),
    isInUse: (name) => name === "busy",
  });
  for (const name of names) registry.add(name, name);
  return { clock, closed, registry };
}

test("CursorRegistry closes the least recently used cursor when it is full", () => {
  const { closed, registry } = registryOf("a", "b", "c");
  registry.touch("a");
  assert.deepEqual(closed, []);
  registry.add("d", "d");
  assert.deepEqual([closed, registry.list().map(([id]) => id)], [["b"], ["c", "a", "d"]]);
});

test("CursorRegistry closes a cursor after its idle time, unless it is in use", async () => {
  const { clock, closed, registry } = registryOf("busy", "touched", "idle");
  await clock.advance(60);
  registry.touch("touched");
  const seen: string[] = [];
  for (const ms of [39, 1, 59, 1, 1000]) {
    await clock.advance(ms);
    seen.push(closed.join());
  }
  assert.deepEqual(seen, ["", "idle", "idle", "idle,touched", "idle,touched"]);
});

test("CursorRegistry closes each cursor once, and none that was taken", async () => {
  const { clock, closed, registry } = registryOf("taken", "ended", "left");
  assert.equal(registry.take("taken"), "taken");
  assert.deepEqual([registry.end("ended"), registry.end("ended")], [true, false]);
  registry.touch("ended");
  registry.endAll();
  registry.add("late", "late");
  await clock.advance(100);
  assert.deepEqual([closed, registry.size], [["ended", "left", "late"], 0]);
});
