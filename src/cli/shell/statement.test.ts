import assert from "node:assert/strict";
import { test } from "node:test";
import { isLastLineOfQuery, classifyLine } from "./statement.ts";

const lines = {
  nothing: ["", " ", "# a", "-- a", ";"],
  shell: ["help", "USE db;", "\\x", "\\?", "?", "exit"],
  word: [
    "topics;",
    "TOPICS",
    "publish a b",
    "watch a",
    "watch SELECT v FROM m",
    "move a b",
    "show emails a1",
    "show users ann",
    'show "tag" a1',
  ],
  query: [
    "SELECT * FROM m",
    "select*from m",
    "SELECT",
    "show users",
    "show tag keys",
    "SHOW emails a1",
    "show series cardinality",
    "show measurements on db",
    "set password for ann = 'x'",
    "drop database a",
  ],
  redis: ["GET a", "SELECT 0", "PUBLISH a b", "WATCH a", "MOVE a 1", "SET password x", "begin;"],
  points: ["INSERT m v=1"],
};

for (const [kind, all] of Object.entries(lines)) {
  test(`classifyLine() recognizes lines of the kind ${kind}`, () => {
    for (const line of all) assert.equal(classifyLine(line).kind, kind, line);
  });
}

test("classifyLine() leaves a semicolon where it may be data", () => {
  assert.deepEqual(classifyLine("SET a b;"), { kind: "redis", text: "SET a b;" });
  assert.deepEqual(classifyLine("COMMIT;"), { kind: "redis", text: "COMMIT" });
  assert.equal(Reflect.get(classifyLine("publish a b c;"), "rest"), "a b c;");
});

test("isLastLineOfQuery() ignores a semicolon in a string, a pattern or a comment", () => {
  for (const line of ["a;", "a; -- b", "", "a =~ /it's--/;", "a / b;", "show databases"]) {
    assert.ok(isLastLineOfQuery(line), line);
  }
  for (const line of ["DELETE FROM m", "a = '; --'", "a -- b;", "a =~ /; --/"]) {
    assert.ok(!isLastLineOfQuery(line), line);
  }
});
