import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCode } from "../../../../test/support/test-shard.ts";
import { encodeLineProtocol, pointsToLineProtocol } from "./point-lines.ts";
import type { Point } from "./point-lines.ts";

function cpu(time: number): Point {
  return { measurement: "cpu", tags: { host: "ä" }, fields: { v: time }, time };
}

test("encodeLineProtocol() encodes few and many points, and yields to the event loop", async () => {
  for (const count of [0, 1, 2000, 2001, 50_000]) {
    const points = Array.from({ length: count }, (_, time) => cpu(time));
    const expected = pointsToLineProtocol(points);
    let turns = 0;
    let isDone = false;
    const countTurns = (): void => {
      turns++;
      if (!isDone) setImmediate(countTurns);
    };
    setImmediate(countTurns);
    const encoded = encodeLineProtocol(points);
    points.length = 0;
    assert.equal(
      Buffer.from(await encoded)
        .toString()
        .trimEnd(),
      expected,
    );
    isDone = true;
    assert.ok(turns >= count / 2001 - 1, `${turns} turns for ${count} points`);
  }
});

test("encodeLineProtocol() refuses all points when one of many cannot be written", async () => {
  const points = Array.from({ length: 5000 }, (_, time) => cpu(time));
  points.push({ ...cpu(1), fields: {} });
  await assert.rejects(encodeLineProtocol(points), hasCode("INVALID_ARGUMENT"));
});

test("pointsToLineProtocol() refuses a field named time, which would be dropped", () => {
  const point = { measurement: "ping", fields: { time: 12.5, ttl: 64 } };
  assert.throws(() => pointsToLineProtocol([point]), /Invalid field "time"/);
});
