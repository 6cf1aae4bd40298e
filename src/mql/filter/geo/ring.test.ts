import assert from "node:assert/strict";
import { test } from "node:test";
import { Ring } from "./ring.ts";
import { pointFromLngLat } from "./sphere.ts";
import type { Point3 } from "./sphere.ts";

function ringOf(points: readonly Point3[]): Ring {
  return new Ring(new Float64Array(points.flatMap(({ x, y, z }) => [x, y, z])));
}

function ring(text: string) {
  return ringOf(
    text
      .split(" ")
      .map((pair) => pointFromLngLat(...(pair.split(",").map(Number) as [number, number]))),
  );
}

test("encloses() is correct for rings anywhere on the sphere", () => {
  const cases: readonly (readonly [ring: string, inside: string, outside: string])[] = [
    ["0,0 10,0 10,10 0,10 0,0", "5,5 1,9 5,10.02", "-1,5 5,-1 180,0 -175,-5 5,89"],
    ["170,-10 -170,-10 -170,10 170,10 170,-10", "180,0 -175,9", "0,0 160,0 -160,0"],
    ["0,80 90,80 180,80 -90,80 0,80", "0,90 45,89", "0,70 0,0 0,-90"],
  ];
  for (const [text, inside, outside] of cases) {
    const own = ring(text);
    const isIn = (pair: string) => own.encloses(ring(`${pair} ${pair}`).point(0));
    for (const pair of inside.split(" ")) assert.ok(isIn(pair), `${pair} in ${text}`);
    for (const pair of outside.split(" ")) assert.ok(!isIn(pair), `${pair} outside of ${text}`);
  }
  assert.ok(ring("0,0 10,0 10,10 0,0").isCounterclockwise());
  assert.ok(!ring("0,0 10,10 10,0 0,0").isCounterclockwise());
});

test("encloses() is correct for rings with many vertices", () => {
  const corners = Array.from({ length: 361 }, (_, at) => {
    const angle = (at % 360) * (Math.PI / 180);
    return pointFromLngLat(100 + 10 * Math.cos(angle), 50 + 10 * Math.sin(angle));
  });
  const round = ringOf(corners);
  assert.ok(corners.every((corner) => round.has(corner)));
  for (let lng = 85; lng < 115; lng += 0.7) {
    for (let lat = 38; lat < 62; lat += 0.7) {
      const distance = Math.hypot(lng - 100, lat - 50);
      if (Math.abs(distance - 10) < 0.1) continue;
      assert.equal(round.encloses(pointFromLngLat(lng, lat)), distance < 10, `${lng}, ${lat}`);
    }
  }
});
