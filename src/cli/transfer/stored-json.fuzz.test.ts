import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { rounds, testSeed } from "../../../test/support/torture.ts";
import { parseExtendedDocument, printExtendedJson } from "../../bson/extended-json.ts";
import { BsonDate, maxKey } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { isAmbiguousExtendedJson, parseStoredDocument } from "./stored-json.ts";

const name = fc.constantFrom("a", "$date", "$oid", "$numberInt", "$type", "$regex", "$options");
const { value } = fc.letrec<{ value: BsonValue }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom<BsonValue>("x", "5", "2024-01-31", 5, 5n, 1.5, new BsonDate(5), maxKey),
    fc.array(fc.tuple(name, tie("value")), { maxLength: 2 }).map((pairs) => new Map(pairs)),
  ),
}));

test("isAmbiguousExtendedJson() finds every stored document that an import would change or refuse", () => {
  const property = fc.property(value, (v) => {
    const line = printExtendedJson(
      new Map([
        ["_id", "a"],
        ["v", v],
      ]),
      { isCanonical: true },
    );
    assert.equal(parseStoredDocument(line).get("_id"), "a");
    if (isAmbiguousExtendedJson(line)) return;
    assert.equal(printExtendedJson(parseExtendedDocument(line), { isCanonical: true }), line);
  });
  fc.assert(property, { seed: testSeed, numRuns: rounds(500, 20_000) });
});
