import assert from "node:assert/strict";
import { test } from "node:test";
import { bson, documentOf } from "../../../../test/support/documents-fixture.ts";
import { finishSteps } from "../../../base/steps.ts";
import { loadS2GeometryLibrary } from "../search-packages.ts";
import { parseGeoCondition } from "./geo-test.ts";
import { SphericalCellGrid } from "./spherical-cell-grid.ts";

const space = new SphericalCellGrid();

function areCovered(geometry: object, pairs: readonly (readonly number[])[]): readonly boolean[] {
  const { area } = parseGeoCondition(documentOf({ $geoIntersects: { $geometry: geometry } }));
  const cells = space.covering(area) ?? [];
  return pairs.map((pair) => {
    const [leaf = 0n] = finishSteps(space.cellsOf(bson(pair)));
    return cells.some((cell) => loadS2GeometryLibrary().cellid.contains(cell, leaf));
  });
}

test("SphericalCellGrid covers a line across the antimeridian, and little beside it", () => {
  const line = {
    type: "LineString",
    coordinates: [
      [179, 0],
      [-179, 0],
    ],
  };
  assert.deepEqual(
    areCovered(line, [
      [180, 0],
      [-180, 0],
      [180, 0.9],
    ]),
    [true, true, false],
  );
});

test("SphericalCellGrid covers a polygon with many corners, and one that is most of the earth", () => {
  const ring = Array.from({ length: 301 }, (_, at) => {
    const angle = (2 * Math.PI * (at % 300)) / 300;
    return [Math.cos(angle), Math.sin(angle)];
  });
  const pairs = [
    [0, 0],
    [1, 0],
    [9, 9],
  ];
  const polygon = { type: "Polygon", coordinates: [ring] };
  assert.deepEqual(areCovered(polygon, pairs), [true, true, false]);
  const crs = { type: "name", properties: { name: "urn:x-mongodb:crs:strictwinding:EPSG:4326" } };
  const outside = { ...polygon, coordinates: [ring.toReversed()], crs };
  assert.equal(areCovered(outside, pairs).at(-1), true);
});
