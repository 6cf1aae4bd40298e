import assert from "node:assert/strict";
import { test } from "node:test";
import { keyToBytes } from "./key.ts";
import { PackedKeyList } from "./packed-key-list.ts";

test("PackedKeyList returns every key after it has grown", () => {
  const keys = [
    "",
    "\xff\0",
    "x".repeat(10_000),
    "",
    ...Array.from({ length: 100 }, (_, n) => `k${n}`),
  ];
  const list = new PackedKeyList();
  for (const [at, key] of keys.entries()) {
    assert.equal(list.at(at), undefined);
    list.push(keyToBytes(key));
    assert.equal(list.at(at), key);
  }
  assert.deepEqual(
    Array.from({ length: list.length }, (_, at) => list.at(at)),
    keys,
  );
});
