import assert from "node:assert/strict";
import { test } from "node:test";
import { LineProtocolPointParser } from "./line-points.ts";
import { ValidLinePatternCache } from "./valid-line-pattern-cache.ts";
import { PointTimeRange } from "./stored-points.ts";

const lines = [
  ['m,a=1 v=1i,s="a" 10', true],
  ['m,a=1 v=-2i,s="b c" 12', true],
  ['m,a=1 v=2i,s="b" 11', false],
  ['m,a=1 v=2i,s="b" 100', false],
  ['m,a=2 v=2i,s="b" 20', false],
  ['m,a=1 v=2,s="b" 20', false],
  ['m,a=1 v=9007199254740993i,s="b" 20', false],
  ['m,a=1 v=2i,s="b\\" 20', false],
  ['m,a=1 v=2i,s="b" 20x', false],
  ['m,a=1 v=2i,s="b"', false],
  ["broken", false],
] as const;

test("ValidLinePatternCache accepts only lines that are equivalent to an earlier accepted line", () => {
  const text = lines.map(([line]) => line).join("\n");
  let end = -1;
  const points = lines.map(([own], line) => {
    return { line, start: end + 1, end: (end += own.length + 1) };
  });
  const block = { target: { database: "d", precision: "s" }, bytes: Buffer.from(text), points };
  const first = new LineProtocolPointParser(block, 0).read({
    line: 0,
    start: 0,
    end: text.indexOf("\n"),
  });
  assert.ok(typeof first !== "string");
  const shapes = new ValidLinePatternCache();
  const all = new PointTimeRange();
  shapes.begin(block);
  shapes.remember(first, { seconds: { from: 0, to: 100 }, all, fields: [new PointTimeRange()] });
  assert.deepEqual(
    points.map((point) => shapes.accepts(point)),
    lines.map(([, is]) => is),
  );
  assert.deepEqual([all.rows, all.last], [2, 12_000_000_000n]);
});
