import assert from "node:assert/strict";
import { test } from "node:test";
import type { SeriesInput, SeriesScope } from "../series/statements/series-api.ts";
import { withTxSeriesArgumentChecks } from "./series-operations.ts";

const written: SeriesInput[] = [];
const scope: SeriesScope = withTxSeriesArgumentChecks({
  write: (input) => void written.push(input),
});
const point = { measurement: "m", fields: { f: 1 } };

test("write() of a checked series passes points, text and bytes on", () => {
  const right = ["m f=1", Buffer.from("m f=1"), [], [point, { ...point, tags: {}, time: 5 }]];
  for (const input of right) scope.write(input);
  assert.deepEqual(written, right);
});

test("write() of a checked series names the point and the field that are wrong", () => {
  const cases: readonly (readonly [input: unknown, message: RegExp])[] = [
    [5, /input 5: expected a list of points, or text or bytes/],
    [[point, { ...point, tag: {} }], /input\[1\]\.tag \{\}: .*; did you mean tags\?/],
    [[null], /input\[0\] null: expected an object with measurement/],
  ];
  for (const [input, message] of cases) {
    assert.throws(() => Reflect.apply(scope.write, scope, [input]), { message });
  }
});
