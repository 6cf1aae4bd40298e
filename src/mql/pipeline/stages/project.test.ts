import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

const document = `[{"_id":1,"a":1,"b":{"c":2,"d":3},"e":[{"c":4,"d":5},6,[{"c":7}]]}]`;

test("$project includes fields in the order of the document", () => {
  checkPipelineCases([
    [`[{"$project":{"b":1,"a":1}}]`, document, `[{"_id":1,"a":1,"b":{"c":2,"d":3}}]`],
    [`[{"$project":{"_id":0,"b.c":1}}]`, document, `[{"b":{"c":2}}]`],
    [`[{"$project":{"b":{"c":true}}}]`, document, `[{"_id":1,"b":{"c":2}}]`],
    [`[{"$project":{"e.c":1}}]`, document, `[{"_id":1,"e":[{"c":4},[{"c":7}]]}]`],
    [`[{"$project":{"a.x":1}}]`, document, `[{"_id":1}]`],
    [`[{"$project":{"_id":1}}]`, document, `[{"_id":1}]`],
  ]);
});

test("$project and $unset exclude fields", () => {
  checkPipelineCases([
    [`[{"$project":{"e":0,"b.c":0}}]`, document, `[{"_id":1,"a":1,"b":{"d":3}}]`],
    [`[{"$project":{"_id":0,"e":0,"b":0}}]`, document, `[{"a":1}]`],
    [`[{"$project":{"_id":0}}]`, `[{"_id":1,"a":2}]`, `[{"a":2}]`],
    [`[{"$project":{"e.c":0,"b":0}}]`, document, `[{"_id":1,"a":1,"e":[{"d":5},6,[{}]]}]`],
    [`[{"$unset":"b"},{"$unset":["e","x"]}]`, document, `[{"_id":1,"a":1}]`],
  ]);
});

test("$project computes fields, new ones at the end", () => {
  checkPipelineCases([
    [`[{"$project":{"x":"$b.c","a":1}}]`, document, `[{"_id":1,"a":1,"x":2}]`],
    [`[{"$project":{"_id":0,"n":{"m":{"$add":["$a",1]}}}}]`, document, `[{"n":{"m":2}}]`],
    [`[{"$project":{"_id":"$a","x":"$none"}}]`, document, `[{"_id":1}]`],
    [`[{"$project":{"_id":0,"a":{"$literal":1}}}]`, `[{"a":5}]`, `[{"a":1}]`],
    [`[{"$project":{"_id":0,"b":{"c":1,"x":"$a"}}}]`, document, `[{"b":{"c":2,"x":1}}]`],
    [`[{"$project":{"_id":0,"e":{"x":"$a"}}}]`, document, `[{"e":[{"x":1},{"x":1},[{"x":1}]]}]`],
    [`[{"$project":{"_id":0,"v":["$a","$none"]}}]`, document, `[{"v":[1,null]}]`],
  ]);
});

test("$project rejects conflicting specifications", () => {
  const invalid = "Invalid $project :: caused by ::";
  checkPipelineCases([
    [`[{"$project":1}]`, "[]", "15969 $project specification must be an object"],
    [
      `[{"$project":{}}]`,
      "[]",
      `51272 ${invalid} projection specification must have at least one field`,
    ],
    [
      `[{"$project":{"a":1,"b":0}}]`,
      "[]",
      `31254 ${invalid} Cannot do exclusion on field b in inclusion projection`,
    ],
    [
      `[{"$project":{"a":0,"b":1}}]`,
      "[]",
      `31253 ${invalid} Cannot do inclusion on field b in exclusion projection`,
    ],
    [
      `[{"$project":{"a":1,"a.b":1}}]`,
      "[]",
      `31249 ${invalid} Path collision at a.b remaining portion b`,
    ],
    [`[{"$project":{"a.b":1,"a":1}}]`, "[]", `31250 ${invalid} Path collision at a`],
    [`[{"$project":{"a":{"$foo":1}}}]`, "[]", `31325 ${invalid} Unknown expression $foo`],
    [
      `[{"$project":{"a.$":1}}]`,
      "[]",
      `31324 ${invalid} Cannot use positional projection in aggregation projection`,
    ],
  ]);
});
