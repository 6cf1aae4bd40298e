import assert from "node:assert/strict";
import { test } from "node:test";
import { keyOperations, orderedMapOperations } from "./key-operations.ts";
import type { CallSignature } from "./check-calls.ts";

/** The name of the first argument that the row rejects. */
function refused(
  { names, shapes }: CallSignature,
  ...args: readonly unknown[]
): string | undefined {
  return names[shapes.findIndex((shape, at) => !shape.accepts(args[at]))];
}

const cases: readonly (readonly [
  row: CallSignature,
  args: readonly unknown[],
  refused?: string,
])[] = [
  [keyOperations.get, [Buffer.from("a")]],
  [keyOperations.get, [5], "key"],
  [keyOperations.set, ["a", 5, { ex: 60, nx: true }]],
  [keyOperations.set, ["a", undefined], "value"],
  [keyOperations.set, ["a", "1", { EX: 60 }], "options"],
  [keyOperations.increment, ["a"]],
  [keyOperations.increment, ["a", "30"], "by"],
  [keyOperations.hash.set, ["a", { f: 1 }]],
  [keyOperations.hash.set, ["a", new Map([["f", "1"]])], "fields"],
  [orderedMapOperations.deleteRange, [{ begin: "a" }]],
  [orderedMapOperations.deleteRange, [{ from: "a" }], "bounds"],
  [orderedMapOperations.i64.set, ["a", 2n ** 63n], "value"],
  [orderedMapOperations.d128.set, ["a", "1.25"]],
];

for (const [at, [row, args, expected]] of cases.entries()) {
  test(`rows of keys and maps, ${at}: ${expected ?? "nothing"} is refused`, () => {
    assert.equal(refused(row, ...args), expected);
  });
}
