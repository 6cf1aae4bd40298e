import assert from "node:assert/strict";
import { test } from "node:test";
import { formatReplyLines } from "./reply-lines.ts";

test("formatReplyLines() formats lists, maps and bytes for the terminal", () => {
  const reply = ["a", "", null, 7, [{ name: { base64: "/xs=" }, n: [] }], { base64: "YQ==" }];
  assert.deepEqual(formatReplyLines(reply, "table"), [
    "1) a",
    '2) ""',
    "3) (nil)",
    "4) (integer) 7",
    String.raw`5) 1) name  "\xff\x1b"`,
    "      n     (empty list)",
    "6) base64  YQ==",
  ]);
  assert.deepEqual(formatReplyLines("# Server\r\nport:1\r\n", "table"), ["# Server", "port:1"]);
});

test("formatReplyLines() prints one row per item in machine-readable formats", () => {
  assert.deepEqual(formatReplyLines([["a\tb", -1], null, "-5"], "raw"), ["a\\tb\t-1", "", "-5"]);
  assert.deepEqual(formatReplyLines({ a: "=1", "b,c": 2 }, "csv"), ["a,'=1", '"b,c",2']);
  assert.deepEqual(formatReplyLines({ a: "\x9b" }, "json"), ['{"a":"\\u009b"}']);
});
