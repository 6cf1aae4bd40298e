import assert from "node:assert/strict";
import { test } from "node:test";
import { Cancellation } from "./cancellation.ts";

test("Cancellation calls its remaining listeners once and keeps the first reason", () => {
  const signal = new Cancellation();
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
