/**
 * Geo indexes divide their space into S2 cells: each cell has four children, down to level 30, and
 * the ids of all cells within a cell are one range. A point is listed under its smallest cell, and
 * a line or polygon under a few cells that cover it.
 */
import { countCpuWork } from "../../../base/work-meter.ts";
import type { Pausable } from "../../steps.ts";
import { loadS2GeometryLibrary } from "../search-packages.ts";
import type { QueryArea } from "./geo-test.ts";
import type { GeoValue } from "./geo-value.ts";
import type { DistanceOrigin } from "./near-distance.ts";

/**
 * The version of the mapping from values to cells. Increase it when the mapping changes, so that
 * stored index entries are rebuilt.
 */
export const CELL_MAPPING_VERSION = 2;

/**
 * The maximum number of cells per document. A document with more is indexed under the root cells,
 * which every search reads.
 */
export const CELLS_PER_DOCUMENT_MAX = 5_000;

export type CellId = bigint;

/** The lower and upper bounds of the distance from an origin to the points of a cell. */
export interface DistanceBounds {
  readonly least: number;
  readonly most: number;
}

export interface GeoCellGrid {
  /** The top-level cells, which together cover the whole space. */
  readonly roots: readonly CellId[];
  /** The deepest level of the cells that cover a line or polygon. Points are stored at level 30. */
  readonly shapeLevelMax: number;
  /**
   * Returns the cells under which a value is indexed, or an empty array if it is not a location.
   */
  cellsOf(value: GeoValue): Pausable<readonly CellId[]>;
  /**
   * Returns cells that cover the area, or undefined if this space does not support that kind of
   * area.
   */
  covering(area: QueryArea): readonly CellId[] | undefined;
  /**
   * Returns a function that bounds a cell's distance from the origin, in the origin's unit. Returns
   * undefined if this space does not support that kind of origin.
   */
  distanceBoundsFrom(origin: DistanceOrigin): ((cell: CellId) => DistanceBounds) | undefined;
}

/**
 * The target number of cells that cover a query's area. More cells fit the area better, but each is
 * an index range to read.
 */
export const QUERY_CELL_COUNT_TARGET = 24;

/** How much of a cell lies in a region. Reporting "partly" is always safe and only costs time. */
export type CellOverlap = "none" | "partly" | "wholly";

export interface RegionToCover {
  /** Cells that together contain the region. */
  readonly bound: readonly CellId[];
  readonly overlap: (cell: CellId) => CellOverlap;
}

/** The CPU cost, in `cpuWorkMeter` units, of creating one cell and its bounds in the S2 package. */
const CELL_WORK = 200;

export function coverRegionWithCells(
  { bound, overlap }: RegionToCover,
  limits: { readonly maxCells: number; readonly maxLevel?: number },
): readonly CellId[] {
  const { RegionCoverer } = loadS2GeometryLibrary();
  return new RegionCoverer(limits).covering({
    cellUnionBound: () => [...bound],
    intersectsCell: ({ id }) => {
      countCpuWork(CELL_WORK);
      return overlap(id) !== "none";
    },
    containsCell: ({ id }) => overlap(id) === "wholly",
    containsPoint: () => false,
  });
}

/** Returns how a cell with the given distance bounds overlaps a disc around the origin. */
export function cellOverlapWithDisc({ least, most }: DistanceBounds, radius: number): CellOverlap {
  if (least > radius) return "none";
  return most <= radius ? "wholly" : "partly";
}

/**
 * Returns the distance bounds of a cell whose points all lie within `radius` of a center that is
 * `distance` from the origin.
 */
export function cellDistanceBounds(distance: number, radius: number, unit = 1): DistanceBounds {
  return { least: unit * Math.max(0, distance - radius), most: unit * (distance + radius) };
}
