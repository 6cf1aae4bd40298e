/** Defines the cells of 2dsphere indexes, which are the S2 cells of the earth. */
import type { s2 } from "s2js";
import { countCpuWork } from "../../../base/work-meter.ts";
import type { Pausable } from "../../steps.ts";
import { loadS2GeometryLibrary } from "../search-packages.ts";
import {
  CELLS_PER_DOCUMENT_MAX,
  coverRegionWithCells,
  cellOverlapWithDisc,
  QUERY_CELL_COUNT_TARGET,
  cellDistanceBounds,
} from "./geo-cell-grid.ts";
import type {
  CellId,
  GeoCellGrid,
  RegionToCover,
  CellOverlap,
  DistanceBounds,
} from "./geo-cell-grid.ts";
import type { QueryArea } from "./geo-test.ts";
import type { GeoValue } from "./geo-value.ts";
import { countWorkAndCheckYield } from "./geo-work.ts";
import { parseStoredGeometry } from "./geometry.ts";
import type { Geometry } from "./geometry.ts";
import type { DistanceOrigin } from "./near-distance.ts";
import type { Polyline } from "./path.ts";
import { polylinesOf } from "./relations.ts";
import {
  angleBetween,
  angularDistanceToArc,
  dot,
  vectorLength,
  ANGLE_EPSILON,
  unitVector,
} from "./sphere.ts";
import type { Point3 } from "./sphere.ts";

/**
 * A padding of about 6 mm. It allows for rounding errors and for conditions that treat very close
 * points as equal.
 */
const MARGIN = 10 * ANGLE_EPSILON;
/** The target number of cells that cover each line or polygon of a document. */
const SHAPE_CELLS = 8;
/** A geometry with more lines and polygons than this gets one covering instead of one per shape. */
const SHAPES_MAX = 16;
/** Above this number of vertices, testing cells against each edge costs more than it saves. */
const VERTICES_MAX = 200;
/**
 * The maximum radius of a bounding cap, in radians. A cap must be smaller than a hemisphere to
 * contain the edges between its points.
 */
const CAP_RADIUS_MAX = 1.4;
/**
 * The scale at which coordinates are rounded. The last bit of a sine depends on the machine and
 * must not affect the choice of cell.
 */
const ROUNDING = 2 ** 40;

interface Cap {
  readonly center: Point3;
  readonly radius: number;
}

export class SphericalCellGrid implements GeoCellGrid {
  /** Cells of level 20 are about 10 m wide. */
  readonly shapeLevelMax = 20;

  get roots(): readonly CellId[] {
    return [0, 1, 2, 3, 4, 5].map((face) => loadS2GeometryLibrary().cellid.fromFace(face));
  }

  *cellsOf(value: GeoValue): Pausable<readonly CellId[]> {
    const geometry = yield* parseStoredGeometry(value);
    if (geometry === undefined) return [];
    const { points, lines, polygons } = geometry;
    if (points.length > CELLS_PER_DOCUMENT_MAX) return this.roots;
    const cells = points.map((point) => loadS2GeometryLibrary().cellid.fromPoint(s2Point(point)));
    if (lines.length + polygons.length === 0) return cells;
    const shapes: readonly Geometry[] =
      lines.length + polygons.length > SHAPES_MAX
        ? [{ points: [], lines, polygons }]
        : [
            ...lines.map((line) => ({ points: [], lines: [line], polygons: [] })),
            ...polygons.map((polygon) => ({ points: [], lines: [], polygons: [polygon] })),
          ];
    const limits = { maxCells: SHAPE_CELLS, maxLevel: this.shapeLevelMax };
    for (const shape of shapes) {
      if (countWorkAndCheckYield()) yield;
      const region = regionOf(shape);
      cells.push(...(region === undefined ? this.roots : coverRegionWithCells(region, limits)));
    }
    return cells;
  }

  covering(area: QueryArea): readonly CellId[] | undefined {
    if (area.kind === "box") return undefined;
    const region = area.kind === "cap" ? capRegion(area) : regionOf(area.geometry);
    return region === undefined
      ? this.roots
      : coverRegionWithCells(region, { maxCells: QUERY_CELL_COUNT_TARGET });
  }

  distanceBoundsFrom(origin: DistanceOrigin): ((cell: CellId) => DistanceBounds) | undefined {
    if (origin.kind === "plane") return undefined;
    return (id) => {
      const { center, radius } = capOf(id);
      return cellDistanceBounds(angleBetween(center, origin.center), radius, origin.unit);
    };
  }
}

function s2Point({ x, y, z }: Point3): s2.Point {
  const { Point } = loadS2GeometryLibrary();
  const round = (value: number): number => Math.round(value * ROUNDING) / ROUNDING;
  return new Point(round(x), round(y), round(z));
}

function capOf(cell: CellId): Cap {
  const cap = loadS2GeometryLibrary().Cell.fromCellID(cell).capBound();
  return { center: cap.center.vector, radius: cap.radius() + MARGIN };
}

function capRegion({ center, radius }: Cap): RegionToCover {
  const cap = loadS2GeometryLibrary().Cap.fromCenterAngle(
    s2Point(center),
    Math.min(radius + MARGIN, Math.PI),
  );
  return {
    bound: cap.cellUnionBound(),
    overlap: (cell) => {
      const own = capOf(cell);
      return cellOverlapWithDisc(
        cellDistanceBounds(angleBetween(own.center, center), own.radius),
        radius,
      );
    },
  };
}

/**
 * Returns the region to cover for a geometry, or undefined if the geometry is too large for a
 * bounding cap.
 */
function regionOf(geometry: Geometry): RegionToCover | undefined {
  const { points, polygons } = geometry;
  if (polygons.some(({ isOutside }) => isOutside)) return undefined;
  const paths = polylinesOf(geometry);
  const cap = boundingCap(points, paths);
  if (cap === undefined) return undefined;
  const region = capRegion(cap);
  if (paths.reduce((sum, { size }) => sum + size, points.length) > VERTICES_MAX) return region;
  const arcs = paths.flatMap((path) => [...path.arcs()]);
  const overlap = (cell: CellId): CellOverlap => {
    const { center, radius } = capOf(cell);
    countCpuWork(arcs.length + points.length);
    if (arcs.some((arc) => angularDistanceToArc(center, arc) <= radius)) return "partly";
    if (points.some((point) => angleBetween(center, point) <= radius)) return "partly";
    return polygons.some((polygon) => polygon.contains(center)) ? "wholly" : "none";
  };
  return { bound: region.bound, overlap };
}

function boundingCap(points: readonly Point3[], paths: readonly Polyline[]): Cap | undefined {
  const eachVertex = (visit: (point: Point3) => void): void => {
    for (const point of points) visit(point);
    for (const path of paths) {
      countCpuWork(path.size / 2);
      for (let at = 0; at < path.size; at++) visit(path.point(at));
    }
  };
  const sum = { x: 0, y: 0, z: 0 };
  eachVertex(({ x, y, z }) => {
    sum.x += x;
    sum.y += y;
    sum.z += z;
  });
  if (vectorLength(sum) < ANGLE_EPSILON) return undefined;
  const center = unitVector(sum);
  // Chord lengths are compared because they have the same order as angles and are cheaper to
  // compute.
  const farthest = { point: center, squared: 0 };
  eachVertex((point) => {
    const chord = { x: point.x - center.x, y: point.y - center.y, z: point.z - center.z };
    const squared = dot(chord, chord);
    if (squared <= farthest.squared) return;
    farthest.point = point;
    farthest.squared = squared;
  });
  const radius = angleBetween(farthest.point, center);
  return radius > CAP_RADIUS_MAX ? undefined : { center, radius };
}
