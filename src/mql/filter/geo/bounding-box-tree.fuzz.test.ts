import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { finishSteps } from "../../../base/steps.ts";
import { BoundingBoxTree, boxesOverlap, searchRegionAround } from "./bounding-box-tree.ts";
import type { BoundingBox } from "./bounding-box-tree.ts";

const number = fc.integer({ min: -10, max: 10 }).map((tenths) => tenths / 10);
const cube = fc
  .record({ x: number, y: number, z: number })
  .map((at) => searchRegionAround(at, 0.3).box);
const lists = fc.array(cube, { maxLength: 40, size: "max" });
const treeOf = (boxes: readonly BoundingBox[]) =>
  new BoundingBoxTree(boxes.length, (at) => boxes[at] as BoundingBox);

test("somePair() visits each pair of overlapping boxes once", () => {
  const property = fc.property(lists, fc.option(lists), (own, others) => {
    const tree = treeOf(own);
    const found: string[] = [];
    const steps = tree.somePair(others === null ? tree : treeOf(others), (a, b) => {
      found.push(`${a} ${b}`);
      return false;
    });
    finishSteps(steps);
    const wanted = own.flatMap((box, a) =>
      (others ?? own).flatMap((other, b) => {
        return boxesOverlap(box, other) && (others !== null || a <= b) ? [`${a} ${b}`] : [];
      }),
    );
    assert.deepEqual(found.sort(), wanted.sort());
  });
  fc.assert(property);
});
