import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { compileFilter } from "../../mql/filter/compile-filter.ts";
import { checkViewDefinition } from "./views.ts";

const match = '{$regexMatch: {input: "$s", regex: "a(?R)"}}';
const unsupported = /\(\?R is not supported/;

test("checkViewDefinition() refuses a constant pattern that cannot be run, at any depth", () => {
  const set = `{$set: {n: ${match}}}`;
  const stages = [
    set,
    `{$match: {$expr: ${match}}}`,
    '{$match: {s: {$regex: "b(?R)"}}}',
    '{$set: {n: {$regexFindAll: {input: "$s", regex: {$concat: ["(?", "R)"]}, options: "$o"}}}}',
    `{$group: {_id: ${match}}}`,
    `{$facet: {a: [${set}]}}`,
    `{$unionWith: {coll: "b", pipeline: [${set}]}}`,
    `{$lookup: {from: "b", as: "c", let: {x: "$x"}, pipeline: [${set}]}}`,
  ];
  const place = { fullName: "d.v", isBehind: () => false };
  for (const stage of stages) {
    const view = { viewOn: "a", pipeline: [parseExtendedDocument(stage, { isQuery: true })] };
    assert.throws(() => checkViewDefinition(view, place), unsupported, stage);
  }
});

test("a new validator with such a pattern is refused, and a stored one still loads", () => {
  const validator = parseExtendedDocument(`{$expr: ${match}}`);
  assert.throws(() => compileFilter(validator, { now: 0, isDefinition: true }), unsupported);
  assert.doesNotThrow(() => compileFilter(validator, { now: 0 }));
});
