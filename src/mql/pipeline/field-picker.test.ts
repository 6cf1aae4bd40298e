import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument, printExtendedValue } from "../../bson/extended-json.ts";
import { validateBsonDocument, readDocument } from "../../bson/read.ts";
import { encodeDocument } from "../../bson/write.ts";
import { createFieldPicker } from "./field-picker.ts";

test("createFieldPicker() copies fields in the order of the document", () => {
  const bytes = encodeDocument(parseExtendedDocument(`{"a":1,"b":{"c":2},"ab":"x","é":[1]}`));
  const cases = [
    [["é", "a"], `{"a":1,"é":[1]}`],
    [["b", "none"], `{"b":{"c":2}}`],
    [["none"], `{}`],
  ] as const;
  for (const [names, expected] of cases) {
    const picked = createFieldPicker(names)(bytes);
    assert.equal(validateBsonDocument(picked), picked.length);
    assert.equal(printExtendedValue(readDocument(picked)), expected);
  }
});
