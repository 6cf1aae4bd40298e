import assert from "node:assert/strict";
import { test } from "node:test";
import { MoveGate } from "./move-gate.ts";

test("MoveGate pauses and drains each unit separately", async () => {
  const gate = new MoveGate<string>();
  gate.hold("a");
  const held = gate.held("a");
  gate.hold("a");
  assert.ok(held !== undefined && gate.held("b") === undefined);
  gate.releaseAll();
  await held;
  assert.equal(gate.held("a"), undefined);
  void gate.track(new Promise(() => {}), "a");
  void gate.track(Promise.reject(new Error("A failed call has ended too")));
  await gate.drained("b");
});
