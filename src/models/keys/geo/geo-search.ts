/**
 * Finds the members of a sorted set within a circle or a box. It reads the cell of the centre and
 * its neighbours, in a grid that is coarse enough for them to cover the area. The grid and the order
 * of the cells are those of Redis, because they decide the order of an unsorted reply.
 */
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { rangeQueryToSetSlice } from "../sorted/ranges.ts";
import type { ScoredMember, SortedSet } from "../sorted/sorted-set.ts";
import {
  boundsOfCell,
  cellAt,
  positionOfScore,
  SCORE_BITS_PER_AXIS,
  scoresOfCell,
} from "./geohash.ts";
import type { Bounds, Cell, Position } from "./geohash.ts";

/** The sizes are in metres. */
export type GeoShape =
  | { readonly radius: number }
  | { readonly width: number; readonly height: number };

export interface GeoArea {
  readonly centre: Position;
  readonly shape: GeoShape;
}

export interface GeoMatch extends ScoredMember {
  readonly position: Position;
  readonly metres: number;
}

const EARTH_RADIUS_METRES = 6372797.560856;
const HALF_EQUATOR_METRES = 20037726.37;
const RADIANS_PER_DEGREE = Math.PI / 180;
/** The steps east and north to each cell that may be read. */
const neighbours = [
  [0, 0],
  [0, 1],
  [0, -1],
  [1, 0],
  [-1, 0],
  [1, 1],
  [-1, 1],
  [1, -1],
  [-1, -1],
] as const;

/** Returns the great-circle distance, by the haversine formula. */
export function metresBetween(a: Position, b: Position): number {
  const [from, to] = [a.latitude * RADIANS_PER_DEGREE, b.latitude * RADIANS_PER_DEGREE];
  const u = Math.sin((to - from) / 2);
  const v = Math.sin((b.longitude * RADIANS_PER_DEGREE - a.longitude * RADIANS_PER_DEGREE) / 2);
  const haversine = u * u + Math.cos(from) * Math.cos(to) * v * v;
  return 2 * EARTH_RADIUS_METRES * Math.asin(Math.sqrt(haversine));
}

/** Returns the first `limit` members in the area. */
export function* searchGeoArea(set: SortedSet, area: GeoArea, limit: number): Steps<GeoMatch[]> {
  const matches: GeoMatch[] = [];
  const meter = new StepMeter();
  for (const [start, end] of new Map(cellsAround(area).map(scoresOfCell))) {
    const [min, max] = [
      { value: start, isExclusive: false },
      { value: end, isExclusive: true },
    ];
    const slice = yield* rangeQueryToSetSlice(set, { range: { by: "score", min, max } });
    for (const entry of set.read(slice)) {
      if (meter.add(entry?.member.length ?? 0)) yield;
      if (entry === undefined) continue;
      const position = positionOfScore(entry.score);
      const metres = metresIfWithin(area, position);
      if (metres !== undefined && matches.push({ ...entry, position, metres }) >= limit)
        return matches;
    }
  }
  return matches;
}

function metresIfWithin({ centre, shape }: GeoArea, position: Position): number | undefined {
  const metres = metresBetween(centre, position);
  if ("radius" in shape) return metres <= shape.radius ? metres : undefined;
  const northward = metresBetween(position, { ...position, latitude: centre.latitude });
  const eastward = metresBetween(position, { ...position, longitude: centre.longitude });
  return northward <= shape.height / 2 && eastward <= shape.width / 2 ? metres : undefined;
}

function cellsAround(area: GeoArea): Cell[] {
  const wanted = boundsOfArea(area);
  let middle = cellAt(area.centre, estimateGridBits(area));
  const beside = (east: number, north: number): Cell => {
    const { column, row, bits } = middle;
    const wrapped = (index: number): number => (index + 2 ** bits) % 2 ** bits;
    return { column: wrapped(column + east), row: wrapped(row + north), bits };
  };
  const [upper, lower] = [boundsOfCell(beside(1, 1)), boundsOfCell(beside(-1, -1))];
  const isTooFine =
    upper.north < wanted.north ||
    upper.east < wanted.east ||
    lower.south > wanted.south ||
    lower.west > wanted.west;
  if (isTooFine && middle.bits > 1) middle = cellAt(area.centre, middle.bits - 1);
  const own = boundsOfCell(middle);
  const isNeeded = ([east, north]: readonly [number, number]): boolean =>
    !(north < 0 && own.south < wanted.south) &&
    !(north > 0 && own.north > wanted.north) &&
    !(east < 0 && own.west < wanted.west) &&
    !(east > 0 && own.east > wanted.east);
  const needed = middle.bits < 2 ? neighbours : neighbours.filter(isNeeded);
  // A centre on the eastern or northern limit is in a cell of its own, beyond the grid.
  return needed.map(([east, north]) => (east === 0 && north === 0 ? middle : beside(east, north)));
}

function estimateGridBits({ centre, shape }: GeoArea): number {
  let metres = "radius" in shape ? shape.radius : Math.hypot(shape.width / 2, shape.height / 2);
  if (metres === 0) return SCORE_BITS_PER_AXIS;
  let bits = -1;
  for (; metres < HALF_EQUATOR_METRES; metres *= 2) bits++;
  // Cells are narrower near the poles.
  bits -= [66, 80].filter((degrees) => Math.abs(centre.latitude) > degrees).length;
  return Math.min(SCORE_BITS_PER_AXIS, Math.max(1, bits));
}

function boundsOfArea({ centre: { longitude, latitude }, shape }: GeoArea): Bounds {
  const [across, up] =
    "radius" in shape ? [shape.radius, shape.radius] : [shape.width / 2, shape.height / 2];
  const degreesUp = up / EARTH_RADIUS_METRES / RADIANS_PER_DEGREE;
  // The area spans the most degrees of longitude at its edge that is nearer to a pole.
  const edge = (latitude < 0 ? latitude - degreesUp : latitude + degreesUp) * RADIANS_PER_DEGREE;
  const degreesAcross = across / EARTH_RADIUS_METRES / Math.cos(edge) / RADIANS_PER_DEGREE;
  return {
    west: longitude - degreesAcross,
    east: longitude + degreesAcross,
    south: latitude - degreesUp,
    north: latitude + degreesUp,
  };
}
