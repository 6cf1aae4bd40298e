/**
 * A line on the sphere: x, y and z of each vertex in one typed array, and a tree of boxes over its
 * arcs. Arc n leads from vertex n to the next one. Only arcs that a search finds become objects.
 */
import { countCpuWork } from "../../../base/work-meter.ts";
import type { Pausable } from "../../steps.ts";
import {
  boxOfArc,
  BoundingBoxTree,
  arcDeviationFromChord,
  boxesOverlap,
  BOUNDING_BOX_PADDING,
  searchRegionAround,
  widenBox,
} from "./bounding-box-tree.ts";
import type { BoundingBox, SearchRegion } from "./bounding-box-tree.ts";
import { arcsCrossStrictly, isOnArc, vectorLength, arcNormalVector } from "./sphere.ts";
import type { Arc, Point3 } from "./sphere.ts";

const LEAF_ARCS = 8;
/**
 * The costs, in `cpuWorkMeter` units, of testing a leaf's vertices against a plane, and of an exact
 * test of two arcs.
 */
const SIDES_WORK = 1;
const TEST_WORK = 4;

export function searchRegionAlongArc(arc: Arc): SearchRegion {
  return { box: boxOfArc(arc), normal: arcNormalVector(arc) };
}

export class Polyline {
  readonly coordinates: Float64Array;
  /** The number of vertices. */
  readonly size: number;
  readonly tree: BoundingBoxTree;

  constructor(coordinates: Float64Array) {
    this.coordinates = coordinates;
    this.size = coordinates.length / 3;
    const leaves = Math.ceil((this.size - 1) / LEAF_ARCS);
    this.tree = new BoundingBoxTree(leaves, (leaf) => this.#boxOf(leaf));
  }

  get box(): BoundingBox {
    return this.tree.box;
  }

  point(at: number): Point3 {
    const all = this.coordinates;
    return { x: all[3 * at] as number, y: all[3 * at + 1] as number, z: all[3 * at + 2] as number };
  }

  arc(at: number): Arc {
    return { from: this.point(at), to: this.point(at + 1) };
  }

  *points(): Iterable<Point3> {
    for (let at = 0; at < this.size; at++) yield this.point(at);
  }

  *arcs(): Iterable<Arc> {
    for (let at = 0; at < this.size - 1; at++) yield this.arc(at);
  }

  /** The dot product of a vertex and a vector. */
  dot(at: number, { x, y, z }: Point3): number {
    const all = this.coordinates;
    const own = 3 * at;
    return x * (all[own] as number) + y * (all[own + 1] as number) + z * (all[own + 2] as number);
  }

  #lastVertexOf(leaf: number): number {
    return Math.min((leaf + 1) * LEAF_ARCS, this.size - 1);
  }

  #boxOf(leaf: number): BoundingBox {
    const box: [...BoundingBox] = [0, 0, 0, 0, 0, 0];
    const end = 3 * this.#lastVertexOf(leaf) + 3;
    let squaredChord = 0;
    for (let axis = 0; axis < 3; axis++) {
      let low = 1;
      let high = -1;
      for (let at = 3 * leaf * LEAF_ARCS + axis; at < end; at += 3) {
        low = Math.min(low, this.coordinates[at] as number);
        high = Math.max(high, this.coordinates[at] as number);
      }
      box[axis] = low;
      box[axis + 3] = high;
      squaredChord += (high - low) ** 2;
    }
    countCpuWork(2);
    return widenBox(box, arcDeviationFromChord(squaredChord));
  }

  /** Returns whether `test` passes for any arc that may intersect the region `probe`. */
  some(probe: SearchRegion, test: (arc: Arc) => boolean): boolean {
    const { box, normal } = probe;
    const margin = normal === undefined ? 0 : BOUNDING_BOX_PADDING * vectorLength(normal);
    return this.tree.some(probe, (leaf) => {
      countCpuWork(2 * SIDES_WORK);
      for (let at = leaf * LEAF_ARCS, end = this.#lastVertexOf(leaf); at < end; at++) {
        if (normal !== undefined) {
          const from = this.dot(at, normal);
          const to = this.dot(at + 1, normal);
          if (Math.min(from, to) > margin || Math.max(from, to) < -margin) continue;
        }
        countCpuWork(TEST_WORK);
        const arc = this.arc(at);
        if (boxesOverlap(box, boxOfArc(arc)) && test(arc)) return true;
      }
      return false;
    });
  }

  /** Whether the point is on one of the arcs. */
  has(point: Point3): boolean {
    return this.some(searchRegionAround(point), (arc) => isOnArc(point, arc));
  }

  /**
   * Returns whether this path crosses `other`, which may be the same path. `check` is called
   * regularly and can throw to abort the search.
   */
  crosses(other: Polyline, check: () => void): Pausable<boolean> {
    check();
    return this.tree.somePair(other.tree, (own, others) => {
      check();
      for (let at = own * LEAF_ARCS, end = this.#lastVertexOf(own); at < end; at++) {
        if (this.#crossesLeaf(at, other, others)) return true;
      }
      return false;
    });
  }

  #crossesLeaf(own: number, other: Polyline, leaf: number): boolean {
    // Within one path, skip adjacent arcs, which share a vertex and so cannot cross.
    const first = Math.max(leaf * LEAF_ARCS, other === this ? own + 2 : 0);
    const end = other.#lastVertexOf(leaf);
    if (first >= end) return false;
    countCpuWork(SIDES_WORK);
    const normal = this.#normalOf(own);
    let wasLeft = other.dot(first, normal) >= 0;
    for (let at = first; at < end; at++) {
      const isLeft = other.dot(at + 1, normal) >= 0;
      if (isLeft !== wasLeft && this.#passes(own, other, at)) return true;
      wasLeft = isLeft;
    }
    return false;
  }

  #normalOf(at: number): Point3 {
    return arcNormalVector(this.arc(at));
  }

  #passes(own: number, other: Polyline, others: number): boolean {
    countCpuWork(SIDES_WORK);
    const normal = other.#normalOf(others);
    if (this.dot(own, normal) >= 0 === this.dot(own + 1, normal) >= 0) return false;
    countCpuWork(TEST_WORK);
    const a = this.arc(own);
    const b = other.arc(others);
    // The box check rules out disjoint arcs on the same great circle, for which the side tests
    // reflect only rounding errors.
    return boxesOverlap(boxOfArc(a), boxOfArc(b)) && arcsCrossStrictly(a, b);
  }
}
