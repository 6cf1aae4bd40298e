import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../../bson/extended-json.ts";
import { runWithoutYielding } from "./geo-work.ts";
import { parseGeometry } from "./geometry.ts";
import type { Geometry } from "./geometry.ts";
import {
  angularDistanceToGeometry,
  geometriesIntersect,
  isWithinPolygons,
  isWithinAngularRadius,
} from "./relations.ts";
import { pointFromLngLat } from "./sphere.ts";

function polygon(...rings: readonly string[]): Geometry {
  const coordinates = rings.map((ring) => `[[${ring.replaceAll(" ", "],[")}]]`);
  return parseGeometry(
    parseExtendedDocument(`{"type":"Polygon","coordinates":[${coordinates.join()}]}`),
  );
}

const large = polygon("0,0 20,0 20,20 0,20 0,0");
const small = polygon("5,5 10,5 10,10 5,10 5,5");
const beside = polygon("30,0 40,0 40,10 30,0");
const overlapping = polygon("15,15 30,15 30,30 15,15");
const ring = polygon("0,0 20,0 20,20 0,20 0,0", "4,4 11,4 11,11 4,11 4,4");

test("isWithinPolygons() requires the whole polygon to be inside the other", () => {
  assert.ok(runWithoutYielding(isWithinPolygons(small, large.polygons)));
  assert.ok(runWithoutYielding(isWithinPolygons(large, large.polygons)));
  assert.ok(!runWithoutYielding(isWithinPolygons(large, small.polygons)));
  assert.ok(!runWithoutYielding(isWithinPolygons(overlapping, large.polygons)));
  assert.ok(!runWithoutYielding(isWithinPolygons(small, ring.polygons)));
  assert.ok(!runWithoutYielding(isWithinPolygons(large, ring.polygons)));
});

test("geometriesIntersect() finds polygons that have a point in common", () => {
  for (const [other, isTouched] of [
    [small, true],
    [overlapping, true],
    [beside, false],
  ] as const) {
    assert.equal(runWithoutYielding(geometriesIntersect(large, other)), isTouched);
    assert.equal(runWithoutYielding(geometriesIntersect(other, large)), isTouched);
  }
  assert.ok(!runWithoutYielding(geometriesIntersect(small, ring)));
});

test("angles are to the nearest point, and to the farthest one for isWithinAngularRadius()", () => {
  const degree = Math.PI / 180;
  assert.equal(runWithoutYielding(angularDistanceToGeometry(small, pointFromLngLat(7, 7))), 0);
  assert.ok(
    Math.abs(
      runWithoutYielding(angularDistanceToGeometry(small, pointFromLngLat(5, 3))) - 2 * degree,
    ) < 1e-3,
  );
  assert.ok(
    runWithoutYielding(isWithinAngularRadius(small, pointFromLngLat(7.5, 7.5), 4 * degree)),
  );
  assert.ok(
    !runWithoutYielding(isWithinAngularRadius(small, pointFromLngLat(7.5, 7.5), 3 * degree)),
  );
});
