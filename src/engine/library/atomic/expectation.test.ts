import assert from "node:assert/strict";
import { test } from "node:test";
import { ObjectId } from "../../documents/library/values.ts";
import { Expectation } from "./expectation.ts";

const id = (digit: string) => new ObjectId(digit.repeat(24));

test("Expectation compares the given fields of an object, and other results as a whole", () => {
  const cases: [expected: unknown, result: unknown, isMet: boolean][] = [
    [{ matched: 1 }, { matched: 1, modified: 0 }, true],
    [{ matchd: 1 }, { matched: 1 }, false],
    [{ upsertedId: undefined }, { upsertedId: 1 }, false],
    [{ toString: undefined }, {}, true],
    [{}, undefined, false],
    [{}, { _id: 1 }, true],
    [{ a: { b: 1 } }, { a: { b: 1, c: 2 } }, false],
    [{ _id: id("a"), at: new Date(5) }, { _id: id("a"), at: new Date(5) }, true],
    [id("a"), id("b"), false],
    [undefined, undefined, true],
    [undefined, 0, false],
    [0, undefined, false],
    [0, false, false],
    ["é", Buffer.from("é"), true],
    [7, Buffer.from("7"), true],
    [Uint8Array.of(1), Buffer.of(1), true],
    [3, 3n, true],
    [2n ** 60n, 2n ** 60n + 1n, false],
    [["a"], [Buffer.from("a")], true],
    [["a"], ["a", "b"], false],
  ];
  for (const [at, [expected, result, isMet]] of cases.entries())
    assert.equal(Expectation.of(expected).isMetBy(result), isMet, `case ${at}`);
});
