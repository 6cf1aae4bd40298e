import assert from "node:assert/strict";
import { test } from "node:test";
import { PointOverwriteDetector, LINE_NUMBER_FOR_STORED_POINTS } from "./point-overwrites.ts";

test("PointOverwriteDetector finds a row that is replaced much later", () => {
  const overwrites = new PointOverwriteDetector([]);
  const add = (time: number, value: string, line: number): void => {
    overwrites.add({ tags: "", time: BigInt(time), fields: [["v", value]] }, line);
  };
  for (let line = 1; line <= 25_000; line++) add(line, "1", line);
  add(1, "2", 25_001);
  add(2, "1", 25_002);
  add(3, "9", LINE_NUMBER_FOR_STORED_POINTS);
  const lost: number[] = [];
  const found = overwrites.find((line, by) => lost.push(line, by));
  overwrites.close();
  assert.deepEqual(found, { lost: 1, merged: 2, repeated: 1, replaced: 1, tags: [] });
  assert.deepEqual(lost, [1, 25_001]);
});
