import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "./extended-json.ts";
import { simpleJsonToBson } from "./plain-json.ts";
import { encodeDocument } from "./write.ts";

const bytesOf = (text: string): Buffer | undefined => simpleJsonToBson(Buffer.from(text));

test("simpleJsonToBson() converts typical documents", () => {
  const texts = [
    "{}",
    ' { "a" : "é", "b": [ ], "c": {"a": [1, -2, 3.5, 1e3, true, false, null]} } ',
    '{"10": 1, "2": 12345678901, "time": 1767225600000, "big": 9223372036854775807, "x": -0}',
    `{"list": [${Array.from({ length: 30_000 }, () => 1).join(",")}]}`,
    `{"list": [${Array.from({ length: 20_000 }, () => "[]").join(",")}]}`,
  ];
  for (const text of texts) {
    assert.deepEqual(bytesOf(text), encodeDocument(parseExtendedDocument(text)), text.slice(0, 99));
  }
});

test("simpleJsonToBson() leaves everything else to extended-json.ts", () => {
  const texts = [
    "",
    "[]",
    "{",
    '{"a":1} x',
    '{"a":1,}',
    '{"a":[1,]}',
    '{"a":01}',
    '{"a":+1}',
    '{"a":1.}',
    '{"a":.5}',
    '{"a":"\\n"}',
    '{"a":"\n"}',
    '{"a":{"$oid":"0123456789abcdef01234567"}}',
    '{"a":1,"b":2,"a":3}',
    "{a:1}",
    `${'{"a":'.repeat(40)}1${"}".repeat(40)}`,
    `{"a":"${"x".repeat(70_000)}"}`,
  ];
  for (const text of texts) assert.equal(bytesOf(text), undefined, text.slice(0, 99));
});
