import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../../test/support/documents-fixture.ts";
import { finishSteps } from "../../../base/steps.ts";
import { checkGeometry } from "./check-geometry.ts";

type Ring = readonly (readonly number[])[];

const square = (from: number, to: number): Ring => {
  return [
    [from, from],
    [to, from],
    [to, to],
    [from, to],
    [from, from],
  ];
};
const polygon = (...coordinates: readonly Ring[]) => ({ type: "Polygon", coordinates });
const collection = (...geometries: readonly object[]) => {
  return { type: "GeometryCollection", geometries };
};

test("checkGeometry() accepts what MongoDB accepts", () => {
  const valid = [
    polygon([
      [0, 0],
      [0, 0],
      [1, 0],
      [1, 1],
      [0, 0],
      [0, 0],
    ]),
    polygon([
      [0, 0],
      [1, 0],
      [1, 0],
      [1, 1],
      [0, 0],
    ]),
    polygon(square(0, 9), square(1, 2), square(3, 4)),
    polygon(square(0, 3), [
      [0, 0],
      [1, 2],
      [2, 1],
      [0, 0],
    ]),
    polygon([
      [-180, -90],
      [180, -90],
      [180, 90],
      [-180, 90],
      [-180, -90],
    ]),
    { type: "MultiPolygon", coordinates: [[square(0, 2)], [square(1, 3)]] },
    {
      type: "LineString",
      coordinates: [
        [0, 0],
        [2, 2],
        [2, 0],
        [0, 2],
      ],
    },
  ];
  for (const value of valid)
    assert.doesNotThrow(() => finishSteps(checkGeometry(documentOf(value))));
});

test("checkGeometry() refuses what MongoDB refuses", () => {
  const cases: readonly (readonly [Record<string, unknown>, RegExp])[] = [
    [
      polygon([
        [0, 0],
        [2, 2],
        [2, 0],
        [0, 2],
        [0, 0],
      ]),
      /edges cross/,
    ],
    [
      polygon([
        [0, 0],
        [1, 1],
        [2, 0],
        [2, 2],
        [1, 1],
        [0, 2],
        [0, 0],
      ]),
      /duplicate vertices/,
    ],
    [polygon(square(0, 1), square(2, 3)), /must be holes/],
    [polygon(square(0, 2), square(1, 3)), /must be holes/],
    [polygon(square(0, 9), square(1, 8), square(2, 3)), /cannot be nested/],
    [polygon(square(0, 9), square(1, 3), square(2, 4)), /interior loops cross/],
    [polygon(square(0, 3), square(0, 3)), /more than one vertex/],
    [collection({ type: "MultiPoint", coordinates: [] }), /at least 1 element/],
    [collection(collection(polygon(square(0, 1)))), /cannot be nested/],
  ];
  for (const [value, message] of cases) {
    assert.throws(() => finishSteps(checkGeometry(documentOf(value))), message);
  }
});
