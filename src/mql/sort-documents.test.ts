import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeDocument } from "../bson/write.ts";
import { compileSort } from "./compile-sort.ts";
import { topLevelValue } from "./mql-document.ts";
import { mongoCodeOf } from "./mql-error.ts";
import { sortDocuments } from "./sort-documents.ts";
import { skipYieldPoints } from "./steps.ts";

const order = compileSort(new Map([["a", 1]]), { now: 0 });

/** Pseudo-random numbers with duplicates. */
const numbers = Array.from({ length: 10_000 }, (_, at) => (at * 7_919) % 1_000);
const documents = numbers.map((a, id) =>
  encodeDocument(
    new Map([
      ["a", a],
      ["id", id],
    ]),
  ),
);
const ids = numbers.map((_, id) => id);
const wanted = ids.sort((a, b) => (numbers[a] as number) - (numbers[b] as number) || a - b);

test("sortDocuments() keeps the order of equal documents", () => {
  const results = skipYieldPoints(sortDocuments(documents, order, {}));
  assert.deepEqual(
    Array.from(results, (each) => topLevelValue(each, "id")),
    wanted,
  );
});

test("with a count, sortDocuments() holds the first documents only", () => {
  for (const count of [0, 1, 2, 10, 3_000]) {
    const memory = { stageBytesMax: 500 * count, hold: () => {}, release: () => {} };
    const results = skipYieldPoints(sortDocuments(documents, order, { count, memory }));
    assert.deepEqual(
      Array.from(results, (each) => topLevelValue(each, "id")),
      wanted.slice(0, count),
    );
  }
});

test("sortDocuments() pauses, and forwards the pauses of its input", () => {
  const steps = [...sortDocuments([undefined, ...documents], order, {})];
  assert.equal(steps[0], undefined);
  assert.ok(steps.filter((step) => step === undefined).length > 30);
});

test("sortDocuments() throws above its limit of bytes", () => {
  const memory = { stageBytesMax: 10_000, hold: () => {}, release: () => {} };
  assert.throws(
    () => [...sortDocuments(documents, order, { memory })],
    (error) => mongoCodeOf(error) === 292,
  );
});
