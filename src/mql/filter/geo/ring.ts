/**
 * Implements rings (closed lines on the sphere) and the test for whether a ring encloses a point.
 */
import { countCpuWork } from "../../../base/work-meter.ts";
import { boxesOverlap, searchRegionAround, widenBox } from "./bounding-box-tree.ts";
import type { BoundingBox } from "./bounding-box-tree.ts";
import { Polyline, searchRegionAlongArc } from "./path.ts";
import {
  arcsBetweenPoints,
  cross,
  arcsCross,
  dot,
  vectorLength,
  ANGLE_EPSILON,
  unitVector,
} from "./sphere.ts";
import type { Arc, Point3 } from "./sphere.ts";

export const wholeSphereBoundingBox: BoundingBox = [-1.5, -1.5, -1.5, 1.5, 1.5, 1.5];

/**
 * A path whose last vertex equals its first. Its interior is the smaller of the two parts of the
 * sphere.
 */
export class Ring extends Polyline {
  /** A reference point outside the ring. */
  readonly #outside = oppositeOf(this);
  readonly #box = withInside(this.tree.box);

  /** The bounding box of the ring and its interior. */
  override get box(): BoundingBox {
    return this.#box;
  }

  /** Returns whether the ring runs counterclockwise around its interior. */
  isCounterclockwise(): boolean {
    let area = 0;
    for (let at = 1; at < this.size; at++) {
      area -= dot(cross(this.point(at - 1), this.point(at)), this.#outside);
    }
    countCpuWork(this.size / 4);
    return area > 0;
  }

  /**
   * Returns whether the point is inside the ring. For a point exactly on the ring, either result is
   * possible.
   */
  encloses(point: Point3): boolean {
    if (!boxesOverlap(this.box, searchRegionAround(point).box)) return false;
    let crossings = 0;
    for (const step of wayTo(this.#outside, point)) {
      countCpuWork(4);
      this.some(searchRegionAlongArc(step), (edge) => {
        if (arcsCross(step, edge)) crossings++;
        return false;
      });
    }
    return crossings % 2 === 1;
  }
}

/**
 * Widens the box of a ring's edges to include its interior. The interior of a small ring bulges out
 * by less than the square of the box's diagonal.
 */
function withInside(box: BoundingBox): BoundingBox {
  const squared = (box[3] - box[0]) ** 2 + (box[4] - box[1]) ** 2 + (box[5] - box[2]) ** 2;
  return squared < 1 ? widenBox(box, squared) : wholeSphereBoundingBox;
}

/**
 * Returns a point opposite the ring's center. It is shifted slightly, so that it does not line up
 * with any vertices.
 */
function oppositeOf(ring: Polyline): Point3 {
  const sum = { x: 0, y: 0, z: 0 };
  countCpuWork(ring.size / 8);
  for (let at = 1; at < ring.size; at++) {
    const { x, y, z } = ring.point(at);
    sum.x -= x;
    sum.y -= y;
    sum.z -= z;
  }
  if (vectorLength(sum) < ANGLE_EPSILON) return unitVector({ x: 0.1234, y: 0.2345, z: 0.9876 });
  const { x, y, z } = unitVector(sum);
  return unitVector({ x: x + 1.234e-3, y: y + 2.345e-3, z: z + 3.456e-3 });
}

function wayTo(outside: Point3, point: Point3): readonly Arc[] {
  // There is no unique arc between opposite points, so the route takes a detour through a third
  // point.
  const isOpposite = dot(point, outside) < -0.9;
  const corners = isOpposite
    ? [point, unitVector(cross(outside, sideways(outside))), outside]
    : [point, outside];
  return arcsBetweenPoints(corners);
}

/** Returns a vector that is not parallel to the given vector. */
function sideways({ x }: Point3): Point3 {
  return Math.abs(x) < 0.5 ? { x: 1, y: 0.123, z: 0.0456 } : { x: 0.0456, y: 1, z: 0.123 };
}
