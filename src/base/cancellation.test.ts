import assert from "node:assert/strict";
import { test } from "node:test";
import { CancellationSource } from "./cancellation.ts";

test("CancellationSource calls its remaining listeners once and keeps the first reason", () => {
  const signal = new CancellationSource();
  const calls: string[] = [];
  const removed = (): void => void calls.push("removed");
  signal.addEventListener("abort", removed);
  signal.addEventListener("abort", () => calls.push(`aborted: ${signal.aborted}`));
  signal.removeEventListener("abort", removed);
  signal.throwIfAborted();
  signal.abort(new Error("first"));
  signal.abort(new Error("second"));
  assert.deepEqual(calls, ["aborted: true"]);
  assert.throws(() => signal.throwIfAborted(), /first/);
});
