import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument, printExtendedValue } from "../../bson/extended-json.ts";
import type { BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { testContext } from "../../../test/support/pipeline-cases.ts";
import { GroupAccumulatorFields, referencedTopLevelField } from "./group-accumulator-fields.ts";

const context = {
  ...testContext,
  compileInner: () => assert.fail("groups have no pipelines"),
};

test("GroupAccumulatorFields accumulates plain fields, constants and expressions", () => {
  const spec = `{"s":{"$sum":"$a"},"n":{"$sum":2},"c":{"$count":{}},"p":{"$push":{"$add":["$a",1]}},
    "f":{"$first":"$b"}}`;
  const fields = new GroupAccumulatorFields(parseExtendedDocument(spec), context, "k");
  assert.deepEqual([...(fields.reads ?? [])].sort(), ["a", "b"]);
  const slots = fields.slots();
  const values = fields.create();
  let held = 0;
  for (const text of [`{"a":1,"k":1}`, `{"b":"x","a":2.5}`]) {
    const document = parseExtendedDocument(text);
    for (const form of [document, encodeDocument(document)]) {
      slots.load(form);
      const into: (BsonValue | undefined)[] = [];
      fields.readInputs(form, { slots, values, into });
      held += fields.add(values, into);
    }
  }
  const result = new Map<string, BsonValue>();
  fields.results(values, result);
  assert.equal(printExtendedValue(result), `{"s":7.0,"n":8,"c":4,"p":[2,2,3.5,3.5],"f":null}`);
  assert.ok(held > 0);
});

test("referencedTopLevelField() recognizes references to top-level fields", () => {
  const cases = [
    ["$a", "a"],
    ["$a.b", undefined],
    ["$$a", undefined],
    ["a", undefined],
    [1, undefined],
  ];
  for (const [expression, field] of cases) {
    assert.equal(referencedTopLevelField(expression as BsonValue), field);
  }
});
