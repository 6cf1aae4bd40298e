import assert from "node:assert/strict";
import { test } from "node:test";
import { RequestFieldReader } from "./request-field-reader.ts";

const names = ["filter", "limit", "hint", "multi", "list"];
const bodyOf = (text: string): RequestFieldReader =>
  RequestFieldReader.fromBody(Buffer.from(text), names);

test("RequestFieldReader returns typed values from a body", () => {
  const fields = bodyOf('{"filter":{"a":1},"limit":5.0,"hint":"a_1","multi":true,"list":[1]}');
  assert.deepEqual(fields.document("filter"), new Map([["a", 1]]));
  assert.equal(fields.count("limit"), 5);
  assert.equal(fields.text("hint"), "a_1");
  assert.equal(fields.flag("multi"), true);
  assert.deepEqual(fields.array("list"), [1]);
  assert.equal(bodyOf("").count("limit"), undefined);
});

test("RequestFieldReader names the field, the value and what was expected", () => {
  const cases: readonly (readonly [string, (fields: RequestFieldReader) => unknown, RegExp])[] = [
    ['{"filter":5}', (fields) => fields.document("filter"), /^Invalid body\.filter 5: expected/],
    ['{"limit":-1}', (fields) => fields.count("limit"), /body\.limit -1: expected a whole/],
    ['{"limit":"5"}', (fields) => fields.count("limit"), /body\.limit "5": expected a whole/],
    ['{"limit":1.5}', (fields) => fields.count("limit"), /body\.limit 1\.5/],
    ['{"multi":1}', (fields) => fields.flag("multi"), /expected true or false/],
    [
      "{}",
      (fields) => fields.required("hint", fields.text("hint")),
      /body\.hint: expected a value/,
    ],
  ];
  for (const [text, read, expected] of cases) {
    const fields = bodyOf(text);
    assert.throws(() => read(fields), { message: expected });
  }
  assert.throws(() => bodyOf('{"limt":1}'), /Invalid body\.limt: expected .*did you mean limit/);
  assert.throws(() => bodyOf("[]"), /Body must be an object/);
});

test("RequestFieldReader parses JSON in a URL and leaves plain strings unchanged", () => {
  const json = new Set(["filter", "hint"]);
  const fields = RequestFieldReader.fromQuery({ filter: '{"a":5.0}', hint: "a_1", limit: 5 }, json);
  assert.equal(fields.document("filter")?.size, 1);
  assert.equal(fields.text("hint"), "a_1");
  assert.equal(fields.count("limit"), 5);
});
