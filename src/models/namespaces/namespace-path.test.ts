import assert from "node:assert/strict";
import { test } from "node:test";
import { parseNamespacePath } from "./namespace-path.ts";

test("the error for an invalid database number lists the valid numbers", () => {
  for (const path of ["global..db0", "shop..db16"]) {
    assert.throws(() => parseNamespacePath(path), /expected \.\.db1 to \.\.db15/);
  }
});
