import assert from "node:assert/strict";
import { test } from "node:test";
import { LineProtocolPointParser } from "./line-points.ts";

function stamped(bytes: Buffer, precision: string): string {
  const place = { line: 3, start: 0, end: bytes.length };
  const block = { target: { database: "d", precision }, bytes, points: [place] };
  const reader = new LineProtocolPointParser(block, 7_200_500);
  const point = reader.read(place);
  return typeof point === "string" ? point : reader.withTimestamp(point);
}

test("LineProtocolPointParser returns each line with a timestamp in the file's unit, or its parse error", () => {
  const cases = [
    ['m s="é 5" ', "ms", /^m s="é 5" 7200500$/],
    ["m v=1", "h", /^m v=1 2$/],
    ["m v=1 -1500", "ms", /^m v=1 -1500$/],
    ["m v=1 9999999999", "s", /^unable to parse .*: time outside range/],
    ['m s="a\nm v=1', "s", /unbalanced quotes; the lines that its quotes enclose are refused/],
  ] as const;
  for (const [line, precision, expected] of cases) {
    assert.match(stamped(Buffer.from(line), precision), expected);
  }
  assert.match(stamped(Buffer.from('m s="é"', "latin1"), "s"), /not UTF-8/);
});
