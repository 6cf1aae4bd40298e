import assert from "node:assert/strict";
import { test } from "node:test";
import { tokenize } from "./tokens.ts";

const cases = [
  ["  SET a\t1 ", ["SET", "a", "1"]],
  [String.raw`"a b\n" 'it\'s \n' ""`, ["a b\n", String.raw`it's \n`, ""]],
  ['name="a b" c', ["name=a b", "c"]],
  ['{"a": [1, "} "]} [1, 2] x', ['{"a": [1, "} "]}', "[1, 2]", "x"]],
  ["{user}:1 [ab]* {a b} [", ["{user}:1", "[ab]*", "{a", "b}", "["]],
] as const;

for (const [line, expected] of cases) {
  test(`tokenize() reads ${line}`, () => {
    assert.deepEqual(
      tokenize(line).map(({ text }) => text),
      expected,
    );
  });
}

test("tokenize() says where a line is wrong", () => {
  assert.throws(() => tokenize('SET a "b'), /The quote in line 1, column 7 is not closed/);
  assert.throws(() => tokenize('SET "a"b'), /closing quote in line 1, column 7 must be followed/);
  assert.throws(() => tokenize('SET a {"b": c}'), /must be JSON: line 1, column 13 has unexpected/);
  assert.throws(() => tokenize("SET a {“b”: 1}"), /typographic quote/);
});
