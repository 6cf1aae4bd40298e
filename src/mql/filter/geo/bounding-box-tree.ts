/**
 * A binary tree of bounding boxes over a sequence of leaves, in one typed array. It prunes well if
 * leaves that follow each other are near each other.
 *
 *   node 1 is the root · nodes 2n and 2n + 1 are below node n · the last row has the leaves
 */
import { countCpuWork } from "../../../base/work-meter.ts";
import type { Pausable } from "../../steps.ts";
import { countWorkAndCheckYield } from "./geo-work.ts";
import type { Verdict } from "./geo-work.ts";
import type { Arc, Point3 } from "./sphere.ts";

/** A bounding box: the minimum x, y and z, followed by the maximum x, y and z. */
export type BoundingBox = readonly [number, number, number, number, number, number];
const SIDES = 6;
const emptyBox: BoundingBox = [9, 9, 9, -9, -9, -9];

/**
 * The padding around boxes, which lets searches find points that differ only by rounding errors.
 */
export const BOUNDING_BOX_PADDING = 1e-9;
const NODE_WORK = 0.5;

/**
 * A search region. It is a box or, if `normal` is set, the box's intersection with the plane
 * through the origin that has this normal.
 */
export interface SearchRegion {
  readonly box: BoundingBox;
  readonly normal: Point3 | undefined;
}

/**
 * Returns how far an arc can deviate from its chord, plus BOUNDING_BOX_PADDING. The deviation is
 * greatest at the midpoint.
 */
export function arcDeviationFromChord(squaredChord: number): number {
  return BOUNDING_BOX_PADDING + 1 - Math.sqrt(Math.max(0, 1 - squaredChord / 4));
}

export function boxOfArc({ from, to }: Arc): BoundingBox {
  const bulge = arcDeviationFromChord(
    (from.x - to.x) ** 2 + (from.y - to.y) ** 2 + (from.z - to.z) ** 2,
  );
  return [
    Math.min(from.x, to.x) - bulge,
    Math.min(from.y, to.y) - bulge,
    Math.min(from.z, to.z) - bulge,
    Math.max(from.x, to.x) + bulge,
    Math.max(from.y, to.y) + bulge,
    Math.max(from.z, to.z) + bulge,
  ];
}

export function searchRegionAround({ x, y, z }: Point3, reach = 0): SearchRegion {
  const box: BoundingBox = [x - reach, y - reach, z - reach, x + reach, y + reach, z + reach];
  return { box, normal: undefined };
}

export function widenBox(box: BoundingBox, by: number): BoundingBox {
  return [box[0] - by, box[1] - by, box[2] - by, box[3] + by, box[4] + by, box[5] + by];
}

export function boxesOverlap(a: BoundingBox, b: BoundingBox): boolean {
  return (
    a[0] <= b[3] && a[1] <= b[4] && a[2] <= b[5] && b[0] <= a[3] && b[1] <= a[4] && b[2] <= a[5]
  );
}

export class BoundingBoxTree {
  /** The number of nodes in the last row, which is a power of two. */
  readonly #leaves: number;
  readonly #boxes: Float64Array;

  constructor(count: number, boxOf: (leaf: number) => BoundingBox) {
    const leaves = (this.#leaves = count <= 1 ? 1 : 1 << (32 - Math.clz32(count - 1)));
    const boxes = (this.#boxes = new Float64Array((2 * leaves - 1) * SIDES));
    for (let leaf = 0; leaf < leaves; leaf++) {
      const box = leaf < count ? boxOf(leaf) : emptyBox;
      const at = (leaves + leaf - 1) * SIDES;
      for (let side = 0; side < SIDES; side++) boxes[at + side] = box[side] as number;
    }
    for (let node = leaves - 1; node > 0; node--) {
      for (let side = 0; side < SIDES; side++) {
        const a = this.#side(2 * node, side);
        const b = this.#side(2 * node + 1, side);
        boxes[(node - 1) * SIDES + side] = side < 3 ? Math.min(a, b) : Math.max(a, b);
      }
    }
    countCpuWork(4 + leaves);
  }

  get box(): BoundingBox {
    const side = (at: number): number => this.#side(1, at);
    return [side(0), side(1), side(2), side(3), side(4), side(5)];
  }

  #side(node: number, side: number): number {
    return this.#boxes[(node - 1) * SIDES + side] as number;
  }

  /** Returns whether `test` passes for any leaf whose box intersects the region `probe`. */
  some(probe: SearchRegion, test: (leaf: number) => boolean, node = 1): boolean {
    if (!this.#meets(node, probe)) return false;
    if (node >= this.#leaves) return test(node - this.#leaves);
    return this.some(probe, test, 2 * node) || this.some(probe, test, 2 * node + 1);
  }

  #meets(node: number, { box, normal }: SearchRegion): boolean {
    countCpuWork(NODE_WORK);
    let middle = 0;
    let spread = 0;
    for (let axis = 0; axis < 3; axis++) {
      const low = this.#side(node, axis);
      const high = this.#side(node, axis + 3);
      if (low > (box[axis + 3] as number) || high < (box[axis] as number)) return false;
      if (normal === undefined) continue;
      const weight = axis === 0 ? normal.x : axis === 1 ? normal.y : normal.z;
      middle += weight * (low + high);
      spread += Math.abs(weight) * (high - low);
    }
    return Math.abs(middle) <= spread;
  }

  /**
   * Returns whether `test` passes for any pair of leaves whose boxes overlap. If both trees are the
   * same, each pair is visited once, with `own` <= `others`.
   */
  *somePair(
    other: BoundingBoxTree,
    test: (own: number, others: number) => Verdict,
  ): Pausable<boolean> {
    // A stack of pairs of nodes, because a generator for each node would cost more than its test.
    for (const pairs = [1, 1]; pairs.length > 0;) {
      const b = pairs.pop() as number;
      const a = pairs.pop() as number;
      if (countWorkAndCheckYield(NODE_WORK)) yield;
      if (!this.#overlaps(a, other, b)) continue;
      if (a >= this.#leaves && b >= other.#leaves) {
        const verdict = test(a - this.#leaves, b - other.#leaves);
        if (typeof verdict === "boolean" ? verdict : yield* verdict) return true;
      } else if (a === b && this === other) {
        pairs.push(2 * a + 1, 2 * a + 1, 2 * a, 2 * a + 1, 2 * a, 2 * a);
      } else if (a * other.#leaves < b * this.#leaves) {
        // Descend into the node that has more leaves.
        pairs.push(2 * a + 1, b, 2 * a, b);
      } else pairs.push(a, 2 * b + 1, a, 2 * b);
    }
    return false;
  }

  #overlaps(own: number, other: BoundingBoxTree, others: number): boolean {
    for (let axis = 0; axis < 3; axis++) {
      if (this.#side(own, axis) > other.#side(others, axis + 3)) return false;
      if (this.#side(own, axis + 3) < other.#side(others, axis)) return false;
    }
    return true;
  }
}
