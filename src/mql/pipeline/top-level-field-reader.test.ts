import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { Double } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { TopLevelFieldReader } from "./top-level-field-reader.ts";

test("TopLevelFieldReader returns the fields of the most recent document", () => {
  const slots = new TopLevelFieldReader(["b", "none", "a"]);
  const first = parseExtendedDocument(`{"a":1,"ab":2,"b":"x"}`);
  const second = parseExtendedDocument(`{"a":5.0,"c":{"b":1}}`);
  const cases = [
    [first, ["x", undefined, 1]],
    [second, [undefined, undefined, new Double(5)]],
  ] as const;
  for (const [document, expected] of cases) {
    for (const form of [encodeDocument(document), document]) {
      slots.load(form);
      assert.deepEqual(
        [0, 1, 2].map((slot) => slots.value(slot)),
        expected,
      );
    }
  }
});
