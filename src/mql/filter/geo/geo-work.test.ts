import assert from "node:assert/strict";
import { test } from "node:test";
import { bson, documentOf, encodeObject } from "../../../../test/support/documents-fixture.ts";
import {
  coastlineRing,
  islandRings,
  multiPolygon,
  polygon,
  starRing,
} from "../../../../test/support/large-shapes.ts";
import {
  runAssertingPauses,
  runPipelineAssertingPauses,
} from "../../../../test/support/paused-steps.ts";
import { finishSteps } from "../../../base/steps.ts";
import { cpuWorkMeter } from "../../../base/work-meter.ts";
import { bsonTypes } from "../../../bson/types.ts";
import { compileSort } from "../../compile-sort.ts";
import {
  UNYIELDING_WORK_UNITS_MAX,
  computeYieldingIfSlow,
  withYieldingEnabled,
} from "../../pauses.ts";
import { sortDocuments } from "../../sort-documents.ts";
import { compileFilter } from "../compile-filter.ts";
import { PolygonValidationBudget, checkGeometry } from "./check-geometry.ts";
import { geoValueAt } from "./geo-value.ts";
import { SphericalCellGrid } from "./spherical-cell-grid.ts";

/** This much work takes about 100 ms. */
const UNPAUSED_WORK_MAX = 2_000_000;

function workOf(run: () => void): number {
  const before = cpuWorkMeter.done;
  run();
  return cpuWorkMeter.done - before;
}

const within = ($geometry: object) => ({ $geoWithin: { $geometry } });
const intersects = ($geometry: object) => ({ $geoIntersects: { $geometry } });
const points = (coordinates: unknown) => ({ type: "MultiPoint", coordinates });

test("geo conditions pause within large shapes", () => {
  const outer = coastlineRing(5_000);
  const inner = coastlineRing(25_000, 9.9);
  const cases = [
    [within(polygon(outer)), polygon(inner), true],
    [within(polygon(outer)), polygon(outer), true],
    [within(polygon(outer)), multiPolygon(islandRings(1_000)), true],
    [intersects({ type: "LineString", coordinates: outer }), polygon(inner), false],
    [intersects(points(outer)), points(coastlineRing(300, 5)), false],
    [{ $geoWithin: { $polygon: outer } }, coastlineRing(300, 30), false],
    [{ $geoWithin: { $centerSphere: [[20, 40], 1] } }, polygon(inner), true],
    [{ $nearSphere: [0, 0] }, polygon(inner), true],
  ] as const;
  for (const [at, [condition, a, expected]] of cases.entries()) {
    const { matches } = compileFilter(documentOf({ a: condition }), { now: 0 });
    const steps = computeYieldingIfSlow(matches, encodeObject({ a }));
    for (let pauses = 0; ; pauses++) {
      const before = cpuWorkMeter.done;
      const { done, value } = withYieldingEnabled(undefined, () => steps.next());
      assert.ok(cpuWorkMeter.done - before < 2 * UNYIELDING_WORK_UNITS_MAX, `case ${at}`);
      if (done !== true) continue;
      assert.deepEqual([value, pauses > 3], [expected, true], `case ${at}`);
      break;
    }
  }
});

test("a geo condition that cannot pause has a limit", () => {
  const filter = documentOf({ a: intersects(points(coastlineRing(7_000))) });
  const { matches } = compileFilter(filter, { now: 0 });
  assert.throws(
    () => matches(encodeObject({ a: points(coastlineRing(7_000, 5)) })),
    /more than 10000000 steps/,
  );
});

test("large borders are validated and covered with little work", () => {
  const lakes = islandRings(3_000);
  const shapes = [
    polygon(coastlineRing(100_000)),
    multiPolygon(lakes),
    polygon(coastlineRing(9_000), ...lakes),
  ];
  for (const shape of shapes) {
    const value = geoValueAt(encodeObject(shape), bsonTypes.document, 0);
    const work = workOf(() => {
      finishSteps(checkGeometry(value));
      assert.notEqual(finishSteps(new SphericalCellGrid().cellsOf(value)).length, 0);
    });
    assert.ok(work > 100_000 && work < UNPAUSED_WORK_MAX, `${work} units`);
  }
});

test("validation finds one wrong vertex anywhere in a ring", () => {
  const ring = coastlineRing(100);
  for (let at = 1; at < 100; at++) {
    const [x = 0, y = 0] = ring[(at + 50) % 100] ?? [];
    const check = (place: number[]) => () =>
      finishSteps(checkGeometry(bson(polygon(ring.with(at, place)))));
    assert.throws(check([x, y]), /duplicate vertices/);
    assert.throws(check([2 * x - 20, 2 * y - 40]), /edges cross/);
  }
});

test("quadratic validation ends with an error, also when it is spread over several shapes", () => {
  for (const shapes of [[starRing(20_000)], Array.from({ length: 8 }, () => starRing(4_000))]) {
    const budget = new PolygonValidationBudget();
    const check = () =>
      shapes.forEach((ring) => finishSteps(checkGeometry(bson(polygon(ring)), budget)));
    const work = workOf(() => assert.throws(check, /more than \d+ steps to validate/));
    assert.ok(work < UNPAUSED_WORK_MAX, `${work} units`);
  }
});

test("$geoNear and sorts by distance pause within large shapes", () => {
  const documents = [coastlineRing(30_000, 5), coastlineRing(100)].map((ring, n) => {
    return encodeObject({ n, a: polygon(ring) });
  });
  for (const options of [{ key: "a", includeLocs: "place" }, {}]) {
    const $geoNear = { near: [0, 0], spherical: true, distanceField: "d", ...options };
    assert.deepEqual(runPipelineAssertingPauses([{ $geoNear }], documents), [1, 0]);
  }
  const filter = compileFilter(documentOf({ a: { $nearSphere: [0, 0] } }), { now: 0 });
  const order = compileSort(documentOf({ d: { $meta: "geoNearDistance" } }), { now: 0, filter });
  assert.deepEqual(
    runAssertingPauses(sortDocuments(documents, order, {}), "sort"),
    documents.toReversed(),
  );
});

test("a query with too many vertices or rings is rejected before its shapes are parsed", () => {
  const half = { a: within(multiPolygon(islandRings(2_501))) };
  for (const [given, message] of [
    [{ a: within(polygon(coastlineRing(150_000))) }, /150001 vertices in 1 rings/],
    [{ $or: [half, half] }, /in 5002 rings/],
  ] as const) {
    const filter = documentOf(given);
    const compile = () => compileFilter(filter, { now: 0, searchIndexes: {} });
    assert.ok(workOf(() => assert.throws(compile, message)) < 100);
  }
});
