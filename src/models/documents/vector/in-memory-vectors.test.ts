import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryVectors } from "./in-memory-vectors.ts";
import type { VectorBlock } from "./in-memory-vectors.ts";

function contentsOf(blocks: readonly VectorBlock[]): Readonly<Record<string, number>> {
  const found = blocks.flatMap(({ vectors, idKeys }) => {
    const entries = idKeys.map((key, at) => [key, vectors[2 * at]] as const);
    return entries.filter(([key]) => key !== undefined);
  });
  return Object.fromEntries(found) as Readonly<Record<string, number>>;
}

test("a search sees the vectors that existed when it began", () => {
  const image = new InMemoryVectors(2);
  const set = (key: string, value: number): void => image.set(key, Float32Array.of(value, 0));
  set("a", 1);
  set("b", 2);
  const before = image.blocks();
  set("a", 3);
  image.delete("b");
  image.delete("none");
  set("c", 4);
  assert.deepEqual(contentsOf(before), { a: 1, b: 2 });
  assert.deepEqual(contentsOf(image.blocks()), { a: 3, c: 4 });
});

test("the positions of deleted vectors are reused", () => {
  const image = new InMemoryVectors(2);
  for (let round = 0; round < 10; round++) {
    for (let key = 0; key < 500; key++) image.set(`${round}-${key}`, Float32Array.of(key, 0));
    if (round < 9) for (let key = 0; key < 500; key++) image.delete(`${round}-${key}`);
  }
  assert.equal(Object.keys(contentsOf(image.blocks())).length, 500);
  assert.equal(image.bytes, 512 * 2 * 4);
});
