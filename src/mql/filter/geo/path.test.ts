import assert from "node:assert/strict";
import { test } from "node:test";
import { Polyline, searchRegionAlongArc } from "./path.ts";
import { arcsBetweenPoints, arcsTouch, pointFromLngLat } from "./sphere.ts";

test("some() finds the arcs that touch another one, and tries few others", () => {
  const around = Array.from({ length: 1_001 }, (_, at) =>
    pointFromLngLat(at * 0.1, 20 * Math.sin(at)),
  );
  const arcs = arcsBetweenPoints(around);
  const tree = new Polyline(new Float64Array(around.flatMap(({ x, y, z }) => [x, y, z])));
  let tries = 0;
  for (let lng = -10; lng < 110; lng++) {
    const [arc] = arcsBetweenPoints([pointFromLngLat(lng, -1), pointFromLngLat(lng + 1, 3)]);
    assert.ok(arc);
    const isFound = tree.some(searchRegionAlongArc(arc), (other) => {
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
  const [alone] = arcsBetweenPoints([pointFromLngLat(0, 0), pointFromLngLat(1, 0)]);
  assert.ok(alone);
  assert.ok(!new Polyline(new Float64Array()).some(searchRegionAlongArc(alone), () => true));
});
