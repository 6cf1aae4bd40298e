/**
 * Geo indexes divide their space into S2 cells: each cell has four children, down to level 30, and
 * the ids of all cells within a cell are one range. A point is listed under its smallest cell, and
 * a line or polygon under a few cells that cover it.
 */
import { countWork } from "../../../base/work-meter.ts";
import { loadS2 } from "../search-packages.ts";
import type { Area } from "./geo-test.ts";
import type { GeoValue } from "./geo-value.ts";
import type { Origin } from "./near-distance.ts";

/** Increase it when any value gets other cells: stored entries are then built again. */
export const CELLS_VERSION = 2;

/** A document with more cells is listed under the roots, which every search reads. */
export const CELLS_MAX = 5_000;

export type CellId = bigint;

/** No point of a cell is nearer than `least`, or farther than `most`. */
export interface Reach {
  readonly least: number;
  readonly most: number;
}

export interface CellSpace {
  /** Together they are the whole space. */
  readonly roots: readonly CellId[];
  /** Stored cells are of level 30, or of at most this level. */
  readonly shapeLevelMax: number;
  /** None if the value is no place. */
  cellsOf(value: GeoValue): readonly CellId[];
  /** Cells that contain the area; undefined: the space cannot search for it. */
  covering(area: Area): readonly CellId[] | undefined;
  /** In the unit of the origin; undefined: the space cannot search from it. */
  reachFrom(origin: Origin): ((cell: CellId) => Reach) | undefined;
}

/** More cells fit a query's area better, but each is a range to read. */
export const QUERY_CELLS = 24;

/** An error towards "partly" only costs time. */
export type Overlap = "none" | "partly" | "wholly";

export interface CoveredRegion {
  /** Cells that contain it. */
  readonly bound: readonly CellId[];
  readonly overlap: (cell: CellId) => Overlap;
}

/** What the S2 package needs to make and bound one cell. */
const CELL_WORK = 200;

export function cover(
  { bound, overlap }: CoveredRegion,
  limits: { readonly maxCells: number; readonly maxLevel?: number },
): readonly CellId[] {
  const { RegionCoverer } = loadS2();
  return new RegionCoverer(limits).covering({
    cellUnionBound: () => [...bound],
    intersectsCell: ({ id }) => {
      countWork(CELL_WORK);
      return overlap(id) !== "none";
    },
    containsCell: ({ id }) => overlap(id) === "wholly",
    containsPoint: () => false,
  });
}

/** How a cell overlaps a disc around the origin of its reach. */
export function overlapOfDisc({ least, most }: Reach, radius: number): Overlap {
  if (least > radius) return "none";
  return most <= radius ? "wholly" : "partly";
}

/** The reach of a cell whose points are within `radius` of a point at this distance. */
export function reachOf(distance: number, radius: number, unit = 1): Reach {
  return { least: unit * Math.max(0, distance - radius), most: unit * (distance + radius) };
}
