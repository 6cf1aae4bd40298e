import assert from "node:assert/strict";
import { test } from "node:test";
import { LazyList, mapList, selectByIndexes, reversedList, indexesInStorageOrder } from "./list.ts";
import { runWithoutPausing } from "./pacer.ts";

const storedAt = (place: number): number => [30, 10, 20][place] ?? 0;
const letters = new LazyList(3, (place) => "abc"[place] ?? "", storedAt);

test("lists create their items on request, in any order", () => {
  assert.deepEqual([...letters], ["a", "b", "c"]);
  assert.deepEqual([letters.at(1), letters.at(3)], ["b", undefined]);
  assert.deepEqual([...mapList(letters, (letter) => letter + letter)], ["aa", "bb", "cc"]);
  assert.deepEqual([...selectByIndexes(letters, Uint32Array.of(2, 0))], ["c", "a"]);
  assert.deepEqual([...reversedList(letters)], ["c", "b", "a"]);
  assert.deepEqual([...reversedList(["x", "y"])], ["y", "x"]);
});

test("indexesInStorageOrder() returns the indexes in storage order, also for a reversed list", () => {
  assert.deepEqual([...runWithoutPausing(indexesInStorageOrder(letters))], [1, 2, 0]);
  assert.deepEqual([...runWithoutPausing(indexesInStorageOrder(reversedList(letters)))], [1, 0, 2]);
  assert.deepEqual([...runWithoutPausing(indexesInStorageOrder(["x", "y"]))], [0, 1]);
});
