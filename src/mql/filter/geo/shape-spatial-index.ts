/**
 * A spatial index over unordered shapes, such as the parts of a MultiPolygon or the holes of a
 * polygon.
 */
import { countCpuWork } from "../../../base/work-meter.ts";
import type { Pausable } from "../../steps.ts";
import { BoundingBoxTree } from "./bounding-box-tree.ts";
import type { BoundingBox, SearchRegion } from "./bounding-box-tree.ts";
import type { Verdict } from "./geo-work.ts";

/**
 * The bits per axis of a position on the Z-order curve. The position and a shape's index form a
 * sort key, which must fit in the 53 bits of a double.
 */
const AXIS_BITS = 10;
const INDEXES = 2 ** 23;
const SORT_WORK = 6;
const UNSORTED_MAX = 8;

export class ShapeSpatialIndex<T extends { readonly box: BoundingBox }> {
  /** The shapes in their original order. */
  readonly all: readonly T[];
  readonly #sorted: readonly T[];
  readonly #tree: BoundingBoxTree;

  constructor(all: readonly T[]) {
    const treeOf = (list: readonly T[]) =>
      new BoundingBoxTree(list.length, (at) => (list[at] as T).box);
    this.all = this.#sorted = all;
    this.#tree = treeOf(all);
    if (all.length <= UNSORTED_MAX) return;
    const bounds = this.#tree.box;
    const keys = new Float64Array(all.map(({ box }, at) => zOrderOf(box, bounds) * INDEXES + at));
    this.#sorted = Array.from(keys.sort(), (key) => all[key % INDEXES] as T);
    this.#tree = treeOf(this.#sorted);
    countCpuWork(SORT_WORK * all.length);
  }

  /** Returns whether `test` passes for any shape whose box intersects the region `probe`. */
  some(probe: SearchRegion, test: (shape: T) => boolean): boolean {
    return this.#tree.some(probe, (at) => test(this.#sorted[at] as T));
  }

  /** Returns the shapes whose boxes intersect the region `probe`. */
  near(probe: SearchRegion): readonly T[] {
    const found: T[] = [];
    this.some(probe, (shape) => {
      found.push(shape);
      return false;
    });
    return found;
  }

  /** Whether the test holds for two different shapes whose boxes overlap. */
  somePair(test: (a: T, b: T) => Verdict): Pausable<boolean> {
    const sorted = this.#sorted;
    return this.#tree.somePair(this.#tree, (a, b) => {
      return a !== b && test(sorted[a] as T, sorted[b] as T);
    });
  }
}

function zOrderOf(box: BoundingBox, bounds: BoundingBox): number {
  const size = Math.max(bounds[3] - bounds[0], bounds[4] - bounds[1], bounds[5] - bounds[2]);
  let order = 0;
  for (let axis = 0; axis < 3; axis++) {
    const cell = (((box[axis] as number) - (bounds[axis] as number)) / size) * 2 ** AXIS_BITS;
    for (let bit = 0; bit < AXIS_BITS; bit++) order |= ((cell >> bit) & 1) << (3 * bit + axis);
  }
  return order;
}
