import assert from "node:assert/strict";
import { test } from "node:test";
import { shardTimeMs } from "../base/ids.ts";
import { emptyView } from "../store/base-tree.ts";
import { OperationFootprint } from "./operation-footprint.ts";
import { PausableOperation } from "./pausable-operation.ts";

function start() {
  const footprint = new OperationFootprint({
    rows: { start: "", end: "" },
    unitOfRow: () => undefined,
    unitOfRange: () => undefined,
    hold: () => {},
    isHeld: () => false,
  });
  const deps = { tip: emptyView, bytesMax: 1000 };
  const operation = new PausableOperation(deps, footprint, shardTimeMs(0));
  const set = (subject: { value: number; hookCalls: number }, value: number): void => {
    const assigning = (assigned: number) => (): void => {
      subject.value = assigned;
      subject.hookCalls++;
    };
    operation.onUndone(assigning(subject.value), assigning(value), subject);
    subject.value = value;
  };
  return { operation, set, a: { value: 0, hookCalls: 0 }, b: { value: 0, hookCalls: 0 } };
}

test("pause() and resume() run one hook for each subject", () => {
  const { operation, set, a, b } = start();
  for (let value = 1; value <= 100; value++) set(value % 2 === 0 ? a : b, value);
  operation.pause();
  assert.deepEqual([a.value, b.value], [0, 0]);
  operation.resume();
  assert.deepEqual([a.value, b.value, a.hookCalls, b.hookCalls], [100, 99, 2, 2]);
});

test("resume() leaves out the changes of a subject that were rolled back after a pause", () => {
  const { operation, set, a, b } = start();
  set(a, 1);
  const rollBack = operation.mark();
  set(a, 2);
  set(b, 3);
  operation.pause();
  operation.resume();
  rollBack();
  assert.deepEqual([a.value, b.value], [1, 0]);
  operation.pause();
  // The operation has no change of `b` any more, so others may change it.
  b.value = 7;
  operation.resume();
  operation.pause();
  assert.deepEqual([a.value, b.value], [0, 7]);
  operation.resume();
  assert.deepEqual([a.value, b.value], [1, 7]);
});
