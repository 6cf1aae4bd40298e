import assert from "node:assert/strict";
import { test } from "node:test";
import { filterOf, shownValue } from "./document-text.ts";

test("the filter line becomes a filter, in which values are never operators", () => {
  assert.equal(filterOf(""), "{}");
  assert.equal(filterOf('a={"$gt":1}'), '{"a":{"$eq":{"$gt":1}}}');
  assert.equal(
    filterOf('city="New York" age >= 30 zip!=01234'),
    '{"$and":[{"city":{"$eq":"New York"}},{"age":{"$gte":30}},{"zip":{"$ne":"01234"}}]}',
  );
  assert.equal(
    shownValue(JSON.stringify(JSON.parse(filterOf(`_id=${"a".repeat(24)}`))._id.$eq)),
    "a".repeat(24),
  );
  assert.throws(() => filterOf("Rome"), /"Rome": expected JSON or city=Rome/);
});
