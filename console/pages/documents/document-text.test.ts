import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDocumentFilter, formatCellValue } from "./document-text.ts";

test("the filter line becomes a filter, in which values are never operators", () => {
  assert.equal(parseDocumentFilter(""), "{}");
  assert.equal(parseDocumentFilter('a={"$gt":1}'), '{"a":{"$eq":{"$gt":1}}}');
  assert.equal(
    parseDocumentFilter('city="New York" age >= 30 zip!=01234'),
    '{"$and":[{"city":{"$eq":"New York"}},{"age":{"$gte":30}},{"zip":{"$ne":"01234"}}]}',
  );
  assert.equal(
    formatCellValue(
      JSON.stringify(JSON.parse(parseDocumentFilter(`_id=${"a".repeat(24)}`))._id.$eq),
    ),
    "a".repeat(24),
  );
  assert.throws(() => parseDocumentFilter("Rome"), /"Rome": expected JSON or city=Rome/);
});
