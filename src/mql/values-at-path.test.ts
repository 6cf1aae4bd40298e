import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../test/support/documents-fixture.ts";
import { encodeDocument } from "../bson/write.ts";
import { LARGE_VALUE_BYTES } from "./large-values.ts";
import { skipYieldPoints } from "./steps.ts";
import { valuesAtPath, valuesAtPathInSteps } from "./values-at-path.ts";

test("valuesAtPath() and valuesAtPathInSteps() follow a path through documents and arrays", () => {
  const padding = "x".repeat(LARGE_VALUE_BYTES);
  const rows = [{ a: [1, [2]], padding }, { a: null }, [{ a: 3 }], 4];
  const document = encodeDocument(documentOf({ rows }));
  for (const [path, expected] of [
    ["rows.a", [1, [2], null]],
    ["rows.2.a", [3]],
    ["rows.3", [4]],
    ["rows.none", []],
  ] as const) {
    assert.deepEqual(valuesAtPath(document, path), expected);
    assert.deepEqual([...skipYieldPoints(valuesAtPathInSteps(document, path))], expected);
  }
});
