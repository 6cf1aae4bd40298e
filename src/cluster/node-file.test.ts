import assert from "node:assert/strict";
import { test } from "node:test";
import { isSameLog } from "./node-file.ts";

test("isSameLog() tolerates the differing creation times of nodes that started together", () => {
  const madeAt = "2026-12-23T02:09:26.985202674Z";
  assert.ok(isSameLog(madeAt, madeAt));
  assert.ok(isSameLog(madeAt, "2026-12-23T02:09:26.991927922Z"));
  assert.ok(!isSameLog(madeAt, "2026-12-23T02:19:26.985202674Z"));
  assert.ok(!isSameLog(madeAt, ""));
});
