import assert from "node:assert/strict";
import { test } from "node:test";
import { keyRows, mapRows } from "./data-arguments.ts";
import type { Row } from "../check-calls.ts";

/** The name of the first argument that the row rejects. */
function refused({ names, shapes }: Row, ...args: readonly unknown[]): string | undefined {
  return names[shapes.findIndex((shape, at) => !shape.accepts(args[at]))];
}

const cases: readonly (readonly [row: Row, args: readonly unknown[], refused?: string])[] = [
  [keyRows.get, [Buffer.from("a")]],
  [keyRows.get, [5], "key"],
  [keyRows.set, ["a", 5, { ex: 60, nx: true }]],
  [keyRows.set, ["a", undefined], "value"],
  [keyRows.set, ["a", "1", { EX: 60 }], "options"],
  [keyRows.increment, ["a"]],
  [keyRows.increment, ["a", "30"], "by"],
  [keyRows.hash.set, ["a", { f: 1 }]],
  [keyRows.hash.set, ["a", new Map([["f", "1"]])], "fields"],
  [mapRows.deleteRange, [{ begin: "a" }]],
  [mapRows.deleteRange, [{ from: "a" }], "bounds"],
  [mapRows.i64.set, ["a", 2n ** 63n], "value"],
  [mapRows.d128.set, ["a", "1.25"]],
];

for (const [at, [row, args, expected]] of cases.entries()) {
  test(`rows of keys and maps, ${at}: ${expected ?? "nothing"} is refused`, () => {
    assert.equal(refused(row, ...args), expected);
  });
}
