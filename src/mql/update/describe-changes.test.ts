import assert from "node:assert/strict";
import { test } from "node:test";
import { describeUpdate } from "../../../test/support/apply-update.ts";
import type { UpdateCase } from "../../../test/support/apply-update.ts";

function checkDescriptions(cases: readonly UpdateCase[]): void {
  const arrayFilters = '[{"i.b":2}]';
  for (const [document, update, answer] of cases) {
    const options = update.includes("$[i]") ? { arrayFilters } : {};
    assert.equal(describeUpdate(document, update, options), answer, update);
  }
}

test("operators report the paths that they changed, and created values in full", () => {
  checkDescriptions([
    [
      '{"a":1,"b":{"c":1,"d":2}}',
      '{"$set":{"b.c":5,"e":6},"$unset":{"a":1}}',
      '{"e":6,"b.c":5} -a',
    ],
    ["{}", '{"$set":{"a.b.c":1,"a.d":2}}', '{"a":{"b":{"c":1},"d":2}}'],
    ['{"a":1}', '{"$rename":{"a":"b"}}', '{"b":1} -a'],
    ['{"a":1}', '{"b":1}', "replaced"],
  ]);
});

test("added or set array elements are reported singly, and other changes as the whole array", () => {
  checkDescriptions([
    ['{"a":[1]}', '{"$push":{"a":{"$each":[2,3]}}}', '{"a.1":2,"a.2":3}'],
    ['{"a":[]}', '{"$push":{"a":1}}', '{"a":[1]}'],
    ['{"a":[1]}', '{"$addToSet":{"a":2}}', '{"a.1":2}'],
    ['{"a":[1,2]}', '{"$pop":{"a":1}}', '{"a":[1]}'],
    ['{"a":[1]}', '{"$set":{"a.3":2}}', '{"a.3":2}'],
    ['{"a":[1,2]}', '{"$unset":{"a.0":1}}', '{"a.0":null}'],
    ['{"a":[{"b":1},{"b":2}]}', '{"$set":{"a.$[].b":2}}', '{"a.0":{"b":2}}'],
    ['{"a":[{"b":1},{"b":1}]}', '{"$set":{"a.$[].b":2}}', '{"a":[{"b":2},{"b":2}]}'],
    ['{"a":[{"b":1},{"b":2}]}', '{"$set":{"a.$[i].b":5}}', '{"a.1.b":5}'],
  ]);
});
