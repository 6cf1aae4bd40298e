/** The cells of 2dsphere indexes: those of S2 on the earth. */
import type { s2 } from "s2js";
import type { BsonValue } from "../../../bson/types.ts";
import { loadS2 } from "../search-packages.ts";
import { cover, overlapOfDisc, QUERY_CELLS, reachOf } from "./cell-space.ts";
import type { CellId, CellSpace, CoveredRegion, Overlap, Reach } from "./cell-space.ts";
import type { Area } from "./geo-test.ts";
import { storedGeometry } from "./geometry.ts";
import type { Geometry } from "./geometry.ts";
import type { Origin } from "./near-distance.ts";
import { allArcs, isInside } from "./relations.ts";
import { angleBetween, angleToArc, length, NEAR, normalized } from "./sphere.ts";
import type { Point3 } from "./sphere.ts";

/** For rounding, and because conditions take very near points for the same: about 6 mm. */
const MARGIN = 10 * NEAR;
/** Cells for each line or polygon of a document. */
const SHAPE_CELLS = 8;
/** A geometry with more lines and polygons is covered as a whole. */
const SHAPES_MAX = 16;
/** With more vertices, testing cells against each edge costs more than it saves. */
const VERTICES_MAX = 200;
/** Radians. A smaller cap than a hemisphere contains the edges between its points. */
const CAP_RADIUS_MAX = 1.4;
/** The last bit of a sine depends on the machine, and must not decide on a cell. */
const ROUNDING = 2 ** 40;

interface Cap {
  readonly center: Point3;
  readonly radius: number;
}

export class SphereCells implements CellSpace {
  /** About 10 m. */
  readonly shapeLevelMax = 20;

  get roots(): readonly CellId[] {
    return [0, 1, 2, 3, 4, 5].map((face) => loadS2().cellid.fromFace(face));
  }

  cellsOf(value: BsonValue): readonly CellId[] {
    const geometry = storedGeometry(value);
    if (geometry === undefined) return [];
    const { points, lines, polygons } = geometry;
    const leaves = points.map((point) => loadS2().cellid.fromPoint(s2Point(point)));
    if (lines.length + polygons.length === 0) return leaves;
    const shapes: readonly Geometry[] = lines.length + polygons.length > SHAPES_MAX
      ? [{ points: [], lines, polygons }]
      : [
        ...lines.map((line) => ({ points: [], lines: [line], polygons: [] })),
        ...polygons.map((polygon) => ({ points: [], lines: [], polygons: [polygon] })),
      ];
    const limits = { maxCells: SHAPE_CELLS, maxLevel: this.shapeLevelMax };
    return leaves.concat(shapes.flatMap((shape) => {
      const region = regionOf(shape);
      return region === undefined ? this.roots : [...cover(region, limits)];
    }));
  }

  covering(area: Area): readonly CellId[] | undefined {
    if (area.kind === "box") return undefined;
    const region = area.kind === "cap" ? capRegion(area) : regionOf(area.geometry);
    return region === undefined ? this.roots : cover(region, { maxCells: QUERY_CELLS });
  }

  reachFrom(origin: Origin): ((cell: CellId) => Reach) | undefined {
    if (origin.kind === "plane") return undefined;
    return (id) => {
      const { center, radius } = capOf(id);
      return reachOf(angleBetween(center, origin.center), radius, origin.unit);
    };
  }
}

function s2Point({ x, y, z }: Point3): s2.Point {
  const { Point } = loadS2();
  const round = (value: number): number => Math.round(value * ROUNDING) / ROUNDING;
  return new Point(round(x), round(y), round(z));
}

function capOf(cell: CellId): Cap {
  const cap = loadS2().Cell.fromCellID(cell).capBound();
  return { center: cap.center.vector, radius: cap.radius() + MARGIN };
}

function capRegion({ center, radius }: Cap): CoveredRegion {
  const cap = loadS2().Cap.fromCenterAngle(s2Point(center), Math.min(radius + MARGIN, Math.PI));
  return {
    bound: cap.cellUnionBound(),
    overlap: (cell) => {
      const own = capOf(cell);
      return overlapOfDisc(reachOf(angleBetween(own.center, center), own.radius), radius);
    },
  };
}

/** Undefined: it is too large to be bounded. */
function regionOf(geometry: Geometry): CoveredRegion | undefined {
  const { points, lines, polygons } = geometry;
  if (polygons.some(({ isOutside }) => isOutside)) return undefined;
  const rings = polygons.flatMap(({ shell, holes }) => [shell, ...holes]);
  const vertices = [points, ...lines, ...rings.map((ring) => ring.points)].flat();
  const cap = boundingCap(vertices);
  if (cap === undefined) return undefined;
  const region = capRegion(cap);
  if (vertices.length > VERTICES_MAX) return region;
  const arcs = allArcs(geometry);
  const overlap = (cell: CellId): Overlap => {
    const { center, radius } = capOf(cell);
    if (arcs.some((arc) => angleToArc(center, arc) <= radius)) return "partly";
    if (points.some((point) => angleBetween(center, point) <= radius)) return "partly";
    return isInside(center, geometry) ? "wholly" : "none";
  };
  return { bound: region.bound, overlap };
}

function boundingCap(points: readonly Point3[]): Cap | undefined {
  const sum = { x: 0, y: 0, z: 0 };
  for (const { x, y, z } of points) {
    sum.x += x;
    sum.y += y;
    sum.z += z;
  }
  if (length(sum) < NEAR) return undefined;
  const center = normalized(sum);
  const radius = points.reduce((most, point) => Math.max(most, angleBetween(point, center)), 0);
  return radius > CAP_RADIUS_MAX ? undefined : { center, radius };
}
