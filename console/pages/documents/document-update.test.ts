import assert from "node:assert/strict";
import { test } from "node:test";
import { updateFromEdit } from "./document-update.ts";

test("an edit writes only the fields that were touched", () => {
  const old = '{"_id":1,"big":9007199254740993,"a":{"n":{"$numberLong":"5"},"s":"x"},"b":2}';
  assert.equal(updateFromEdit(old, old.replaceAll(",", ", ")), undefined);
  assert.deepEqual(updateFromEdit(old, old.replace('"x"},"b":2', '"y","t":1}')), {
    update: '{"$set":{"a.s":"y","a.t":1},"$unset":{"b":1}}',
    conditions: [],
  });
  assert.throws(() => updateFromEdit(old, "[1]"), /not a JSON object/);
  assert.throws(() => updateFromEdit(old, '{"_id":2}'), /The _id is 2: expected 1/);
});

test("a plain number keeps the type of the number that it replaces", () => {
  const cases = [
    ["5.0", "6", "6.0"],
    ["1e-7", "-0", "-0.0"],
    ["5.0", '{"$numberInt":"6"}', '{"$numberInt":"6"}'],
    ["5", "6.5", "6.5"],
    ['{"$numberLong":"5"}', "6", '{"$numberLong":"6"}'],
    ['{"$numberLong":"5"}', "6.5", "6.5"],
    ['{"$numberLong":"5"}', '"6"', '"6"'],
    ['{"$numberDecimal":"1.10"}', "2.20", '{"$numberDecimal":"2.20"}'],
    ['[{"x":1.0},2.0]', '[{"x":3},4]', '[{"x":3.0},4.0]'],
    ["[1.0,2]", "[2,1.0]", "[2,1.0]"],
  ];
  for (const [old, typed, written] of cases) {
    const { update } = updateFromEdit(`{"_id":1,"n":${old}}`, `{"_id":1,"n":${typed}}`) ?? {};
    assert.equal(update, `{"$set":{"n":${written}}}`);
  }
});

test("an edit that paths cannot express replaces the value, provided the stored value is unchanged", () => {
  const old = '{"_id":1,"a":[1],"o":{"x":1,"y":2}}';
  assert.deepEqual(updateFromEdit(old, '{"_id":1,"a":[1, 2.0],"o":{"y":2,"x":1}}'), {
    update: '{"$set":{"a":[1,2.0],"o":{"y":2,"x":1}}}',
    conditions: [
      ["a", '{"$eq":[1]}'],
      ["o", '{"$eq":{"x":1,"y":2}}'],
    ],
  });
  const conditions = [["$expr", `{"$eq":["$$ROOT",{"$literal":${old}}]}`]];
  for (const edited of ['{"_id":1,"a.0":5}', '{"_id":1,"z":1,"a":[1]}', '{"_id":1,"z":1,"b":2}'])
    assert.deepEqual(updateFromEdit(old, edited), { update: edited, conditions });
});
