import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { differingOptions } from "./mongo-definitions.ts";

const cases: readonly (readonly [string, string, string])[] = [
  ['{"validationLevel":"strict","validator":{},"storageEngine":{}}', "{}", ""],
  ['{"size":1000,"max":0}', '{"size":{"$numberLong":"1024"}}', ""],
  ['{"collation":{"locale":"de"}}', '{"collation":{"strength":3,"locale":"de"}}', ""],
  ['{"collation":{"locale":"de"}}', '{"collation":{"locale":"de","strength":2}}', "collation"],
  ['{"pipeline":[{"$set":{"a":1}}]}', '{"pipeline":[{"$set":{"a":1.0}}]}', "pipeline"],
  ['{"max":3}', '{"max":4,"viewOn":"c"}', "max,viewOn"],
];

test("differingOptions() ignores the notation of options, and nothing else", () => {
  for (const [a, b, names] of cases) {
    const found = differingOptions(parseExtendedDocument(a), parseExtendedDocument(b));
    assert.equal(found.join(), names, a);
  }
});
