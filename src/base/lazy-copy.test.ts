import assert from "node:assert/strict";
import { test } from "node:test";
import { LazyCopy } from "./lazy-copy.ts";

test("LazyCopy makes each member once and on demand, and otherwise acts like a plain object", () => {
  const made: string[] = [];
  const source = Object.create({ a: 0, b: 0, c: 0 }) as object;
  const copy = new Proxy({}, new LazyCopy(source, (name) => made.push(name)));
  assert.deepEqual([copy["b"], copy["b"], copy["none"], made], [1, 1, undefined, ["b"]]);
  copy["a"] = "own";
  delete copy["c"];
  assert.deepEqual({ ...copy }, { a: "own", b: 1 });
  assert.equal(copy["c"], undefined);
});
