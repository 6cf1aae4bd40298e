/** Compares validation error details with those recorded from MongoDB 8.0, one case per line. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { parseExtendedDocument, printExtendedValue } from "../../../src/bson/extended-json.ts";
import { encodeDocument } from "../../../src/bson/write.ts";
import { explainMismatch } from "../../../src/mql/filter/reasons/explain-mismatch.ts";

/** The path is relative to the compiled file in dist/test/conformance/mongodb/. */
const file = fileURLToPath(
  new URL("../../../../test/conformance/mongodb/validation-reasons.jsonl", import.meta.url),
);
const lines = readFileSync(file, "utf8").trimEnd().split("\n");

interface Case {
  readonly validator: object;
  readonly document: object;
  readonly details: object;
}

test("documents fail validation for the reasons that MongoDB gives", () => {
  for (const line of lines) {
    const { validator, document, details } = JSON.parse(line) as Case;
    const [filter, refused] = [validator, document].map((each) => {
      return parseExtendedDocument(JSON.stringify(each));
    });
    assert.ok(filter && refused);
    const found = explainMismatch(filter, encodeDocument(refused));
    assert.equal(printExtendedValue(found.details), JSON.stringify(details), line);
  }
});
