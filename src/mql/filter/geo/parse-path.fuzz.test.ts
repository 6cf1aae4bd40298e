import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { encodeObject } from "../../../../test/support/documents-fixture.ts";
import { rounds } from "../../../../test/support/torture.ts";
import { isCronosError } from "../../../base/errors.ts";
import { bsonTypes } from "../../../bson/types.ts";
import { formatValueForError } from "../../format-value-for-error.ts";
import { decodeGeoValue, geoValueAt, formatGeoValuePreview } from "./geo-value.ts";
import type { GeoValue } from "./geo-value.ts";
import { parseGeometry } from "./geometry.ts";

const number = fc.integer({ min: -362, max: 362 }).map((quarters) => quarters / 4);
const vertex = fc.oneof(
  { weight: 20, arbitrary: fc.array(number, { minLength: 2, maxLength: 3 }) },
  fc.constantFrom<unknown>(null, [], [0.5], [0.5, "a"], [0.5, Number.NaN], { x: 0.5, y: 1.5 }),
);
const ring = fc.array(vertex).map((all) => [...all, ...all.slice(0, 1)]);
const shapes = fc.record({
  type: fc.constantFrom("MultiPoint", "LineString", "MultiLineString", "Polygon", "MultiPolygon"),
  coordinates: fc.oneof(ring, fc.array(ring, { maxLength: 3 }), fc.tuple(fc.tuple(ring))),
});

function outcomeOf(value: GeoValue): unknown {
  try {
    return parseGeometry(value);
  } catch (error) {
    assert.ok(isCronosError(error), error as Error);
    return error.message;
  }
}

test("GeoJSON gives the same geometry or error, encoded or decoded", () => {
  const property = fc.property(shapes, (shape) => {
    const value = geoValueAt(encodeObject(shape), bsonTypes.document, 0);
    assert.deepEqual(outcomeOf(value), outcomeOf(decodeGeoValue(value)));
    assert.equal(formatGeoValuePreview(value), formatValueForError(decodeGeoValue(value)));
  });
  fc.assert(property, { numRuns: rounds(500, 50_000) });
});
