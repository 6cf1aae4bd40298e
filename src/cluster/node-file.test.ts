import assert from "node:assert/strict";
import { test } from "node:test";
import { isSameStreamCreationTime } from "./node-file.ts";

test("isSameStreamCreationTime() tolerates the differing creation times of nodes that started together", () => {
  const madeAt = "2026-12-23T02:09:26.985202674Z";
  assert.ok(isSameStreamCreationTime(madeAt, madeAt));
  assert.ok(isSameStreamCreationTime(madeAt, "2026-12-23T02:09:26.991927922Z"));
  assert.ok(!isSameStreamCreationTime(madeAt, "2026-12-23T02:19:26.985202674Z"));
  assert.ok(!isSameStreamCreationTime(madeAt, ""));
});
