import assert from "node:assert/strict";
import { test } from "node:test";
import { readRequestCodec } from "./messages.ts";
import { translateReadRequest } from "./remote-read.ts";

test("translateReadRequest() translates matchers to tag conditions", () => {
  const first = [
    { type: 0, name: "__name__", value: "node load" },
    { type: 3, name: "path", value: "/a|b" },
  ];
  const second = [
    { type: 2, name: "__name__", value: "up.*" },
    { type: 1, name: "job", value: "it's" },
  ];
  const queries = [first, second].map((matchers) => ({ from: -5, to: 9, matchers }));
  const texts = translateReadRequest(readRequestCodec.encode({ queries })).map(({ text }) => text);
  assert.deepEqual(texts, [
    'SELECT value, stale::boolean FROM "node load" WHERE time >= -5ms AND time <= 9ms AND ' +
      "path::tag !~ /^(?s:\\/a|b)$/ GROUP BY *",
    "SELECT value, stale::boolean FROM /.*/ WHERE time >= -5ms AND time <= 9ms AND " +
      "__name__::tag =~ /^(?s:up.*)$/ AND job::tag != 'it\\'s' GROUP BY *",
  ]);
});

test("translateReadRequest() refuses a matcher it does not know", () => {
  const matchers = [{ type: 4, name: "a", value: "b" }];
  const strange = readRequestCodec.encode({ queries: [{ from: 0, to: 0, matchers }] });
  assert.throws(() => translateReadRequest(strange), /Invalid matcher type 4/);
});
