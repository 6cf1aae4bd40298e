import assert from "node:assert/strict";
import { test } from "node:test";
import { TaskLagLogger } from "./task-report.ts";

test("TaskLagLogger logs once when a task falls behind, and once when it catches up", () => {
  const reported: string[] = [];
  const lag = new TaskLagLogger("It", (message) => reported.push(message));
  for (const ms of [0, 59_000, 61_000, 90_000, 5000, 3, 1, 70_000]) lag.check(ms);
  assert.deepEqual(reported, ["It is 61 s behind", "It has caught up", "It is 70 s behind"]);
});
