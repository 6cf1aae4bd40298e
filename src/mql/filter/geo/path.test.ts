import assert from "node:assert/strict";
import { test } from "node:test";
import { Polyline, searchRegionAlong } from "./path.ts";
import { arcsOf, arcsTouch, pointFromLngLat } from "./sphere.ts";

test("some() finds the arcs that touch another one, and tries few others", () => {
  const around = Array.from({ length: 1_001 }, (_, at) =>
    pointFromLngLat(at * 0.1, 20 * Math.sin(at)),
  );
  const arcs = arcsOf(around);
  const tree = new Polyline(new Float64Array(around.flatMap(({ x, y, z }) => [x, y, z])));
  let tries = 0;
  for (let lng = -10; lng < 110; lng++) {
    const [arc] = arcsOf([pointFromLngLat(lng, -1), pointFromLngLat(lng + 1, 3)]);
    assert.ok(arc);
    const isFound = tree.some(searchRegionAlong(arc), (other) => {
      tries++;
      return arcsTouch(arc, other);
    });
    assert.equal(
      isFound,
      arcs.some((other) => arcsTouch(arc, other)),
      String(lng),
    );
  }
  assert.ok(tries < 2_000, `${tries} tries`);
  const [alone] = arcsOf([pointFromLngLat(0, 0), pointFromLngLat(1, 0)]);
  assert.ok(alone);
  assert.ok(!new Polyline(new Float64Array()).some(searchRegionAlong(alone), () => true));
});
