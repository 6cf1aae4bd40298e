import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { parseFilter } from "../filter/parse-filter.ts";
import { testContext } from "../../../test/support/pipeline-cases.ts";
import { extractIndexableFilter } from "./indexable-filter.ts";

test("extractIndexableFilter() keeps what an index can serve, with the values of variables", () => {
  const context = {
    ...testContext,
    variables: new Map([["x", 5]]),
    laterVariables: new Set(["x", "none"]),
  };
  const cases = [
    [`{"a":1}`, `{"a":1}`],
    [`{"$expr":{"$eq":["$a.b","$$x"]}}`, `{"a.b":5}`],
    [`{"$expr":{"$eq":["$$none","$a"]}}`, `{"a":null}`],
    [`{"$expr":{"$and":[{"$eq":["$a",{"$add":[1,2]}]},{"$gt":["$b",1]}]}}`, `{"a":3}`],
    [`{"$expr":{"$in":["$a",[1,"$$x"]]}}`, `{"a":{"$in":[1,5]}}`],
    [`{"$expr":{"$eq":["$a",{"$toString":"$$x"}]}}`, `{"a":"5"}`],
    [`{"$expr":{"$eq":["$a",{"$toObjectId":"$$x"}]}}`, undefined],
    [`{"$expr":{"$eq":["$a",{"$add":["$$x","$b"]}]}}`, undefined],
    [`{"$expr":{"$eq":["$a",{"$add":["$$x",{"$rand":{}}]}]}}`, undefined],
    [`{"$expr":{"$in":["$a",[1,2]]}}`, `{"a":{"$in":[1,2]}}`],
    [`{"$expr":{"$eq":["$a","$b"]}}`, undefined],
    [`{"$expr":{"$eq":["$a",[1]]}}`, undefined],
    [`{"a":1,"$expr":{"$eq":["$a","$b"]}}`, `{"a":1}`],
    [`{"$or":[{"a":1},{"$expr":{"$eq":["$a",1]}}]}`, undefined],
  ] as const;
  for (const [filter, expected] of cases) {
    const found = extractIndexableFilter(parseFilter(parseExtendedDocument(filter)), context);
    const wanted = expected && parseFilter(parseExtendedDocument(expected));
    assert.deepEqual(found, wanted, filter);
  }
});
