import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../../bson/extended-json.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { runWithoutYielding } from "./geo-work.ts";
import { parseGeometry, parseStoredGeometry } from "./geometry.ts";
import { readLegacyCoordinatePair, readPointCoordinates } from "./coordinates.ts";

function valueOf(text: string): BsonValue | undefined {
  return parseExtendedDocument(`{"v": ${text}}`).get("v");
}

test("locations are coordinate pairs or GeoJSON points", () => {
  assert.deepEqual(readLegacyCoordinatePair(valueOf("[1, 2.5]")), { x: 1, y: 2.5 });
  assert.deepEqual(readLegacyCoordinatePair(valueOf('{"lng": 1, "lat": 2}')), { x: 1, y: 2 });
  assert.deepEqual(readPointCoordinates(valueOf('{"type": "Point", "coordinates": [1, 2]}')), {
    x: 1,
    y: 2,
  });
  for (const text of ["[1]", '"x"', '["a", 1]', '{"type": "LineString", "coordinates": [1, 2]}']) {
    assert.equal(readPointCoordinates(valueOf(text)), undefined, text);
  }
});

test("parseGeometry() parses all GeoJSON types", () => {
  const triangle = "[[0, 0], [1, 0], [0, 1], [0, 0]]";
  const line = "[[0, 0], [1, 1]]";
  const cases: readonly (readonly [
    type: string,
    coordinates: string,
    counts: readonly number[],
  ])[] = [
    ["Point", "[0, 0]", [1, 0, 0]],
    ["MultiPoint", line, [2, 0, 0]],
    ["LineString", line, [0, 1, 0]],
    ["MultiLineString", `[${line}, ${line}]`, [0, 2, 0]],
    ["Polygon", `[${triangle}]`, [0, 0, 1]],
    ["MultiPolygon", `[[${triangle}], [${triangle}]]`, [0, 0, 2]],
  ];
  const all: string[] = [];
  for (const [type, coordinates, counts] of cases) {
    all.push(`{"type": "${type}", "coordinates": ${coordinates}}`);
    const { points, lines, polygons } = parseGeometry(
      valueOf(all.at(-1) as string) as BsonDocument,
    );
    assert.deepEqual([points.length, lines.length, polygons.length], counts, type);
  }
  const collection = valueOf(`{"type": "GeometryCollection", "geometries": [${all.join(", ")}]}`);
  const { points, lines, polygons } = parseGeometry(collection as BsonDocument);
  assert.deepEqual([points.length, lines.length, polygons.length], [3, 3, 3]);
});

test("an invalid stored value has no geometry", () => {
  for (const text of ['{"type": "Polygon", "coordinates": [[[0, 0]]]}', "[181, 0]", "5"]) {
    assert.equal(runWithoutYielding(parseStoredGeometry(valueOf(text) ?? null)), undefined, text);
  }
});
