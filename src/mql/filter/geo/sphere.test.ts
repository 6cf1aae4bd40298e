import assert from "node:assert/strict";
import { test } from "node:test";
import {
  angleBetween,
  angularDistanceToArc,
  arcsCross,
  arcsTouch,
  pointFromLngLat,
} from "./sphere.ts";
import type { Arc } from "./sphere.ts";

const DEGREE = Math.PI / 180;

function arc(...[a, b, c, d]: readonly [number, number, number, number]): Arc {
  return { from: pointFromLngLat(a, b), to: pointFromLngLat(c, d) };
}

test("angles between two points, and between a point and an arc", () => {
  const isNear = (angle: number, degrees: number) => Math.abs(angle - degrees * DEGREE) < 1e-12;
  assert.ok(isNear(angleBetween(pointFromLngLat(0, 0), pointFromLngLat(0, 90)), 90));
  assert.ok(isNear(angleBetween(pointFromLngLat(-179, 0), pointFromLngLat(179, 0)), 2));
  assert.ok(isNear(angularDistanceToArc(pointFromLngLat(5, 3), arc(0, 0, 10, 0)), 3));
  assert.ok(isNear(angularDistanceToArc(pointFromLngLat(12, 0), arc(0, 0, 10, 0)), 2));
  assert.ok(isNear(angularDistanceToArc(pointFromLngLat(0, 1), arc(0, 0, 0, 0)), 1));
});

test("arcs cross only at a shared point, not at its antipode", () => {
  assert.ok(arcsCross(arc(0, 0, 10, 10), arc(0, 10, 10, 0)));
  assert.ok(arcsCross(arc(170, 0, -170, 0), arc(180, -5, 180, 5)));
  assert.ok(!arcsCross(arc(0, 0, 10, 10), arc(20, 10, 30, 0)));
  assert.ok(!arcsCross(arc(-5, 0, 5, 0), arc(180, -5, 180, 5)));
  assert.ok(arcsTouch(arc(0, 0, 10, 0), arc(10, 0, 20, 5)));
});
