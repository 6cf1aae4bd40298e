import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../../bson/extended-json.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { mongoCodeOf } from "../../mql-error.ts";
import { compileFilter } from "../compile-filter.ts";

/** Returns the distance of a location if the filter matches it. */
function distance(condition: string, place: string): number | undefined {
  const filter = compileFilter(parseExtendedDocument(`{"p": ${condition}, "b": 1}`), { now: 0 });
  const document = encodeDocument(parseExtendedDocument(`{"b": 1, "p": ${place}}`));
  return filter.matches(document) ? filter.distance?.(document) : undefined;
}

const DEGREE = Math.PI / 180;
const origin = '{"$geometry": {"type": "Point", "coordinates": [0, 0]}';

const cases: readonly (readonly [condition: string, place: string, wanted: number | undefined])[] =
  [
    ['{"$near": [0, 0]}', "[3, 4]", 5],
    ['{"$near": [0, 0], "$maxDistance": 4}', "[3, 4]", undefined],
    ['{"$near": [0, 0]}', "[[30, 40], [3, 4]]", 5],
    ['{"$nearSphere": [0, 0]}', "[0, 90]", 90 * DEGREE],
    ['{"$nearSphere": [0, 0], "$maxDistance": 1}', "[0, 90]", undefined],
    [`{"$near": ${origin}}}`, '{"type": "Point", "coordinates": [0, 1]}', 6_378_100 * DEGREE],
    [`{"$near": ${origin}, "$minDistance": 200000}}`, "[0, 1]", undefined],
    [`{"$nearSphere": ${origin}, "$maxDistance": 200000}}`, "[0, 1]", 6_378_100 * DEGREE],
    [
      `{"$near": ${origin}}}`,
      '{"type": "LineString", "coordinates": [[-1, 1], [1, 1]]}',
      6_378_100 * Math.atan(Math.tan(DEGREE) / Math.cos(DEGREE)),
    ],
    ['{"$near": [0, 0]}', '"nowhere"', undefined],
    ['{"$near": [0, 0, 4]}', "[3, 4]", undefined],
    ['{"$near": {"type": "Point", "coordinates": [0, 0]}, "$maxDistance": 9}', "[0, 0]", 0],
  ];

test("$near and $nearSphere give the distance of locations within their limits", () => {
  for (const [condition, place, wanted] of cases) {
    const found = distance(condition, place);
    const isRight = found === wanted || Math.abs((found ?? 0) / (wanted ?? 0) - 1) < 1e-9;
    assert.ok(isRight, `${condition} ${place}: ${found} for ${wanted}`);
  }
});

test("$near rejects invalid arguments", () => {
  const refused: readonly (readonly [condition: string, text: RegExp])[] = [
    ['{"$near": 5}', /Point must be an array or object/],
    ['{"$near": [0, 0], "$maxDistance": -1}', /\$maxDistance must be non-negative/],
    [`{"$near": ${origin}}, "$maxDistance": 1}`, /Extra field found: \$maxDistance: 1/],
    ['{"$near": [0, 0], "$gt": 1}', /invalid argument in geo near query: \$gt/],
    ['{"$near": {"$geometry": {"type": "LineString", "coordinates": []}}}', /invalid point/],
  ];
  for (const [condition, text] of refused) {
    assert.throws(
      () => distance(condition, "[0, 0]"),
      (error: Error) => mongoCodeOf(error) === 2 && text.test(error.message),
      condition,
    );
  }
});
