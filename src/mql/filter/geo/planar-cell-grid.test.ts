import assert from "node:assert/strict";
import { test } from "node:test";
import { finishSteps } from "../../../base/steps.ts";
import { PlanarCellGrid } from "./planar-cell-grid.ts";

test("PlanarCellGrid lists points outside its square under the root", () => {
  const space = new PlanarCellGrid({ min: 0, max: 1024 });
  assert.deepEqual(finishSteps(space.cellsOf([-1, 5])), space.roots);
  assert.notDeepEqual(finishSteps(space.cellsOf([1024, 0])), space.roots);
  assert.deepEqual(finishSteps(space.cellsOf([1])), []);
});

test("the distance bounds of a point's cell contain its distance, for any coordinate range", () => {
  const intervals = [
    { min: -180, max: 180 },
    { min: 3, max: 1e12 },
    { min: 4, max: 4 },
  ];
  for (const interval of intervals) {
    const space = new PlanarCellGrid(interval);
    const [cell = 0n] = finishSteps(space.cellsOf([3, 4]));
    const { least, most } = space.distanceBoundsFrom({ kind: "plane", center: { x: 0, y: 0 } })(
      cell,
    );
    assert.ok(least <= 5 && most >= 5 && Number.isFinite(most), JSON.stringify(interval));
  }
});
