import assert from "node:assert/strict";
import { test } from "node:test";
import { angleBetween, angleToArc, doCross, doTouch, pointAt } from "./sphere.ts";
import type { Arc } from "./sphere.ts";

const DEGREE = Math.PI / 180;

function arc(...[a, b, c, d]: readonly [number, number, number, number]): Arc {
  return { from: pointAt(a, b), to: pointAt(c, d) };
}

test("angles between two points, and between a point and an arc", () => {
  const isNear = (angle: number, degrees: number) => Math.abs(angle - degrees * DEGREE) < 1e-12;
  assert.ok(isNear(angleBetween(pointAt(0, 0), pointAt(0, 90)), 90));
  assert.ok(isNear(angleBetween(pointAt(-179, 0), pointAt(179, 0)), 2));
  assert.ok(isNear(angleToArc(pointAt(5, 3), arc(0, 0, 10, 0)), 3));
  assert.ok(isNear(angleToArc(pointAt(12, 0), arc(0, 0, 10, 0)), 2));
  assert.ok(isNear(angleToArc(pointAt(0, 1), arc(0, 0, 0, 0)), 1));
});

test("arcs cross only at a shared point, not at its antipode", () => {
  assert.ok(doCross(arc(0, 0, 10, 10), arc(0, 10, 10, 0)));
  assert.ok(doCross(arc(170, 0, -170, 0), arc(180, -5, 180, 5)));
  assert.ok(!doCross(arc(0, 0, 10, 10), arc(20, 10, 30, 0)));
  assert.ok(!doCross(arc(-5, 0, 5, 0), arc(180, -5, 180, 5)));
  assert.ok(doTouch(arc(0, 0, 10, 0), arc(10, 0, 20, 5)));
});
