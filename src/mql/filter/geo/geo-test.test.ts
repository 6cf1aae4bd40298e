import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../../bson/extended-json.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { mongoCodeOf } from "../../mql-error.ts";
import { compileFilter } from "../compile-filter.ts";

const square = "[[[0, 0], [10, 0], [10, 10], [0, 10], [0, 0]]]";
const withHole =
  "[[[0, 0], [10, 0], [10, 10], [0, 10], [0, 0]], [[4, 4], [6, 4], [6, 6], [4, 6], [4, 4]]]";

const places = {
  pair: "[5, 5]",
  named: '{"lng": 5, "lat": 5}',
  point: '{"type": "Point", "coordinates": [1, 1]}',
  far: '{"type": "Point", "coordinates": [20, 20]}',
  several: "[[20, 20], [2, 2]]",
  line: '{"type": "LineString", "coordinates": [[1, 1], [9, 9]]}',
  leaving: '{"type": "LineString", "coordinates": [[1, 1], [20, 1]]}',
  area: '{"type": "Polygon", "coordinates": [[[1, 1], [3, 1], [3, 3], [1, 1]]]}',
  around:
    '{"type": "Polygon", "coordinates": [[[-5, -5], [20, -5], [20, 20], [-5, 20], [-5, -5]]]}',
  north: '{"type": "Point", "coordinates": [5, 10.02]}',
  none: '"somewhere"',
  outOfBounds: "[500, 5]",
};

function found(condition: string): string {
  const { matches } = compileFilter(parseExtendedDocument(`{"a.p": ${condition}}`), { now: 0 });
  const names = Object.entries(places).filter(([, place]) => {
    return matches(encodeDocument(parseExtendedDocument(`{"a": [{"p": ${place}}]}`)));
  });
  return names.map(([name]) => name).join(" ");
}

function inGeometry(type: string, coordinates: string): string {
  return `{"$geometry": {"type": "${type}", "coordinates": ${coordinates}}}`;
}

const cases: readonly (readonly [condition: string, names: string])[] = [
  ['{"$geoWithin": {"$box": [[0, 0], [10, 10]]}}', "pair named point several"],
  ['{"$geoWithin": {"$polygon": [[0, 0], [10, 0], [0, 10]]}}', "pair named point several"],
  ['{"$geoWithin": {"$polygon": [[0, 0], [9, 0], [0, 9]]}}', "point several"],
  ['{"$geoWithin": {"$center": [[5, 5], 1]}}', "pair named"],
  ['{"$within": {"$center": [[500, 0], 5]}}', "outOfBounds"],
  ['{"$geoWithin": {"$centerSphere": [[2, 2], 0.03]}}', "point several area"],
  // The northern edge is an arc, which bends beyond the tenth degree.
  [`{"$geoWithin": ${inGeometry("Polygon", square)}}`, "pair named point several line area north"],
  [`{"$geoWithin": ${inGeometry("Polygon", withHole)}}`, "point several area north"],
  [
    `{"$geoWithin": ${inGeometry("MultiPolygon", `[${square}]`)}}`,
    "pair named point several line area north",
  ],
  [
    `{"$geoIntersects": ${inGeometry("Polygon", square)}}`,
    "pair named point several line leaving area around north",
  ],
  [
    `{"$geoIntersects": ${inGeometry("Polygon", withHole)}}`,
    "point several line leaving area around north",
  ],
  [`{"$geoIntersects": ${inGeometry("Point", "[1, 1]")}}`, "point line leaving area around"],
  [`{"$geoIntersects": ${inGeometry("LineString", "[[0, 5], [10, 5]]")}}`, "line around"],
];

test("$geoWithin and $geoIntersects find locations in all formats", () => {
  for (const [condition, names] of cases) assert.equal(found(condition), names, condition);
});

test("the inside of a shell may be larger than half of the earth", () => {
  const crs =
    '{"type": "name", "properties": {"name": "urn:x-mongodb:crs:strictwinding:EPSG:4326"}}';
  const clockwise = "[[[0, 0], [0, 10], [10, 10], [10, 0], [0, 0]]]";
  const geometry = `{"type": "Polygon", "coordinates": ${clockwise}, "crs": ${crs}}`;
  assert.equal(found(`{"$geoWithin": {"$geometry": ${geometry}}}`), "far several");
});

test("shapes that are not valid are refused", () => {
  const refused: readonly (readonly [condition: string, text: RegExp])[] = [
    ['{"$geoWithin": 1}', /must be an object/],
    ['{"$geoWithin": {"$circle": 1}}', /unknown geo specifier: \$circle/],
    ['{"$geoWithin": {"$box": [[0, 0]]}}', /two points/],
    ['{"$geoWithin": {"$center": [[0, 0], -1]}}', /radius/],
    ['{"$geoWithin": {"$polygon": [[0, 0], [1, 1]]}}', /at least 3 points/],
    [`{"$geoWithin": ${inGeometry("Point", "[1, 1]")}}`, /\$within not supported/],
    [`{"$geoIntersects": ${inGeometry("Point", "[1, 91]")}}`, /out of bounds, lng: 1 lat: 91/],
    [`{"$geoIntersects": ${inGeometry("Polygon", "[[[0, 0], [1, 0], [1, 1]]]")}}`, /not closed/],
    [`{"$geoIntersects": ${inGeometry("Circle", "[]")}}`, /Unknown GeoJSON type/],
    ['{"$geoIntersects": {"$box": [[0, 0], [1, 1]]}}', /not supported/],
  ];
  for (const [condition, text] of refused) {
    assert.throws(
      () => found(condition),
      (error: Error) => mongoCodeOf(error) === 2 && text.test(error.message),
      condition,
    );
  }
});
