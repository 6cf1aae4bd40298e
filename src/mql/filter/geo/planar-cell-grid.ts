/**
 * Defines the cells of 2d indexes by mapping the index's square onto the first face of S2's cube.
 * Any location that is not a point within the square is indexed under the root cell, which every
 * search reads.
 */
import type { Pausable } from "../../steps.ts";
import { loadS2GeometryLibrary } from "../search-packages.ts";
import {
  coverRegionWithCells,
  cellOverlapWithDisc,
  QUERY_CELL_COUNT_TARGET,
  cellDistanceBounds,
} from "./geo-cell-grid.ts";
import type { CellId, GeoCellGrid, CellOverlap, DistanceBounds } from "./geo-cell-grid.ts";
import type { QueryArea } from "./geo-test.ts";
import type { GeoValue } from "./geo-value.ts";
import { parseStoredGeometry } from "./geometry.ts";
import type { DistanceOrigin } from "./near-distance.ts";
import { readPointCoordinates } from "./coordinates.ts";
import type { Coordinates } from "./coordinates.ts";
import { angleBetween, RADIANS_PER_DEGREE, pointFromLngLat } from "./sphere.ts";
import type { Point3 } from "./sphere.ts";

/** The smallest and the largest coordinate. */
export interface CoordinateRange {
  readonly min: number;
  readonly max: number;
}

interface Square {
  readonly center: Coordinates;
  /** Half of the side length. */
  readonly half: number;
}

/** The number of leaf cells along one side of the square. */
const STEPS = 2 ** 30;
/** A generous bound for the relative error of a few operations on doubles. */
const ROUNDING = 1e-13;

export class PlanarCellGrid implements GeoCellGrid {
  readonly shapeLevelMax = 0;
  readonly #min: number;
  readonly #step: number;
  readonly #margin: number;

  constructor({ min, max }: CoordinateRange) {
    const isUsable = Number.isFinite(max - min) && (max - min) / STEPS > 0;
    // An unusable range is replaced by the default. The choice of square affects only speed, not
    // results.
    this.#min = isUsable ? min : -180;
    this.#step = (isUsable ? max - min : 360) / STEPS;
    this.#margin = this.#step + Math.abs(this.#min) * ROUNDING;
  }

  get roots(): readonly CellId[] {
    return [loadS2GeometryLibrary().cellid.fromFace(0)];
  }

  *cellsOf(value: GeoValue): Pausable<readonly CellId[]> {
    const coordinates = readPointCoordinates(value);
    if (coordinates === undefined) return (yield* parseStoredGeometry(value)) ? this.roots : [];
    const i = Math.floor((coordinates.x - this.#min) / this.#step);
    const j = Math.floor((coordinates.y - this.#min) / this.#step);
    if (Math.min(i, j) < 0 || Math.max(i, j) > STEPS) return this.roots;
    return [
      loadS2GeometryLibrary().cellid.fromFaceIJ(0, Math.min(i, STEPS - 1), Math.min(j, STEPS - 1)),
    ];
  }

  covering(area: QueryArea): readonly CellId[] | undefined {
    if (area.kind === "geometry") return undefined;
    const overlap = (id: CellId): CellOverlap => {
      const square = this.#squareOf(id);
      if (area.kind === "box") return overlapOfBox(square, area);
      return cellOverlapWithDisc(sphericalDistanceBounds(square, area.center, 1), area.radius);
    };
    return coverRegionWithCells(
      { bound: this.roots, overlap },
      { maxCells: QUERY_CELL_COUNT_TARGET },
    );
  }

  distanceBoundsFrom(origin: DistanceOrigin): (cell: CellId) => DistanceBounds {
    const [root] = this.roots;
    return (id) => {
      if (id === root) return { least: 0, most: Number.POSITIVE_INFINITY };
      const square = this.#squareOf(id);
      if (origin.kind === "sphere")
        return sphericalDistanceBounds(square, origin.center, origin.unit);
      const { x, y } = square.center;
      const distance = Math.hypot(x - origin.center.x, y - origin.center.y);
      return cellDistanceBounds(distance, square.half * Math.SQRT2 + distance * ROUNDING);
    };
  }

  #squareOf(id: CellId): Square {
    const { cellid } = loadS2GeometryLibrary();
    const { i, j } = cellid.faceIJOrientation(id);
    const size = cellid.sizeIJ(cellid.level(id));
    const middle = (at: number): number => this.#min + (at - (at % size) + size / 2) * this.#step;
    return { center: { x: middle(i), y: middle(j) }, half: (size / 2) * this.#step + this.#margin };
  }
}

function overlapOfBox(
  { center: { x, y }, half }: Square,
  { low, high }: { readonly low: Coordinates; readonly high: Coordinates },
): CellOverlap {
  const depth = Math.min(x - low.x, high.x - x, y - low.y, high.y - y);
  if (depth < -half) return "none";
  return depth >= half ? "wholly" : "partly";
}

/**
 * Bounds a square's distance on the sphere, treating coordinates as degrees. No distance is longer
 * on the sphere than on the plane.
 */
function sphericalDistanceBounds(
  { center, half }: Square,
  from: Point3,
  unit: number,
): DistanceBounds {
  const distance = angleBetween(pointFromLngLat(center.x, center.y), from);
  return cellDistanceBounds(distance, half * Math.SQRT2 * RADIANS_PER_DEGREE + ROUNDING, unit);
}
