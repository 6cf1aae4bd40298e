/** A polygon on the sphere: the area within an outer ring (the shell), minus its holes. */
import { searchRegionAround } from "./bounding-box-tree.ts";
import type { BoundingBox } from "./bounding-box-tree.ts";
import { searchRegionAlongArc } from "./path.ts";
import { wholeSphereBoundingBox } from "./ring.ts";
import type { Ring } from "./ring.ts";
import { ShapeSpatialIndex } from "./shape-spatial-index.ts";
import type { Arc, Point3 } from "./sphere.ts";

const noHoles = new ShapeSpatialIndex<Ring>([]);

export class Polygon {
  readonly shell: Ring;
  readonly holes: ShapeSpatialIndex<Ring>;
  /** Whether the polygon is the area outside its shell; see `strictCrs` in geometry.ts. */
  readonly isOutside: boolean;

  constructor(shell: Ring, holes: readonly Ring[], isOutside: boolean) {
    this.shell = shell;
    this.holes = holes.length === 0 ? noHoles : new ShapeSpatialIndex(holes);
    this.isOutside = isOutside;
  }

  get box(): BoundingBox {
    return this.isOutside ? wholeSphereBoundingBox : this.shell.box;
  }

  hasOnEdge(point: Point3): boolean {
    return (
      this.shell.has(point) || this.holes.some(searchRegionAround(point), (hole) => hole.has(point))
    );
  }

  /** Points on the shell or on the edge of a hole count as inside. */
  contains(point: Point3): boolean {
    if (this.hasOnEdge(point)) return true;
    if (this.shell.encloses(point) === this.isOutside) return false;
    return !this.holes.some(searchRegionAround(point), (hole) => hole.encloses(point));
  }

  /** Returns whether `test` passes for any edge that may touch the arc. */
  someEdge(arc: Arc, test: (arc: Arc, edge: Arc) => boolean): boolean {
    const probe = searchRegionAlongArc(arc);
    const holdsIn = (ring: Ring) => ring.some(probe, (edge) => test(arc, edge));
    return holdsIn(this.shell) || this.holes.some(probe, holdsIn);
  }
}
