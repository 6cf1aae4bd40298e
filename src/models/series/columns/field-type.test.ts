import assert from "node:assert/strict";
import { test } from "node:test";
import { fieldTypeCodes, fieldTypeName } from "./field-type.ts";

test("fieldTypeName returns the name of every type number", () => {
  for (const [name, type] of Object.entries(fieldTypeCodes))
    assert.equal(fieldTypeName(type), name);
});
