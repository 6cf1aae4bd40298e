import assert from "node:assert/strict";
import { test } from "node:test";
import { MoveGate } from "./move-gate.ts";

test("MoveGate pauses and drains each unit separately", async () => {
  const gate = new MoveGate();
  gate.hold("bucket", "a");
  const held = gate.held("bucket", "a");
  gate.hold("bucket", "a");
  assert.ok(held !== undefined && gate.held("bucket", "b") === undefined);
  gate.hold("topic", "a");
  gate.release("bucket");
  assert.ok(gate.held("topic", "a"));
  await held;
  assert.equal(gate.held("bucket", "a"), undefined);
  void gate.track(new Promise(() => {}), "bucket", "a");
  void gate.track(Promise.reject(new Error("A failed call has ended too")), "bucket");
  void gate.track(new Promise(() => {}), "topic");
  await gate.drained("bucket", "b");
});
