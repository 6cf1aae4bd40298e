import assert from "node:assert/strict";
import { test } from "node:test";
import { LargeMap } from "./large-map.ts";

test("LargeMap finds early and late keys, and keeps their order", () => {
  const map = new LargeMap<readonly number[] | null>();
  const values = Array.from({ length: 20_000 }, (_, at) => (at % 7 === 0 ? null : [at]));
  for (const [at, value] of values.entries()) map.add(`k${at}`, value);
  assert.ok(values.every((value, at) => map.get(`k${at}`) === value));
  assert.equal(map.get("k20000"), undefined);
  assert.deepEqual(map.values(), values);
});
