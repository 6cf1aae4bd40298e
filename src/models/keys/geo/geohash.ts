/**
 * Converts between positions and the scores of Redis' geo commands. A score interleaves 26 bits of
 * the longitude with 26 bits of the latitude, so each cell of a coarser grid is a range of scores.
 */

export interface Position {
  readonly longitude: number;
  readonly latitude: number;
}

/** A cell of the grid that has `2 ** bits` columns and as many rows. */
export interface Cell {
  readonly column: number;
  readonly row: number;
  readonly bits: number;
}

export interface Bounds {
  readonly west: number;
  readonly east: number;
  readonly south: number;
  readonly north: number;
}

export const SCORE_BITS_PER_AXIS = 26;
const LONGITUDE_MAX = 180;
/** The limit of the Web Mercator projection. */
const LATITUDE_MAX = 85.05112878;
const TEXT_DIGITS = "0123456789bcdefghjkmnpqrstuvwxyz";

export function isValidPosition({ longitude, latitude }: Position): boolean {
  return Math.abs(longitude) <= LONGITUDE_MAX && Math.abs(latitude) <= LATITUDE_MAX;
}

export function cellAt(position: Position, bits: number, latitudeMax = LATITUDE_MAX): Cell {
  const indexOf = (degrees: number, max: number): number =>
    Math.floor(((degrees + max) / (2 * max)) * 2 ** bits);
  const column = indexOf(position.longitude, LONGITUDE_MAX);
  return { column, row: indexOf(position.latitude, latitudeMax), bits };
}

export function boundsOfCell({ column, row, bits }: Cell): Bounds {
  const degreesOf = (index: number, max: number): number => -max + (index / 2 ** bits) * (2 * max);
  return {
    west: degreesOf(column, LONGITUDE_MAX),
    east: degreesOf(column + 1, LONGITUDE_MAX),
    south: degreesOf(row, LATITUDE_MAX),
    north: degreesOf(row + 1, LATITUDE_MAX),
  };
}

/** Returns the lowest score in the cell, and the lowest one after it. */
export function scoresOfCell(cell: Cell): readonly [start: number, end: number] {
  const size = 4 ** (SCORE_BITS_PER_AXIS - cell.bits);
  const start = interleave(cell) * size;
  return [start, start + size];
}

export function scoreOfPosition(position: Position): number {
  return interleave(cellAt(position, SCORE_BITS_PER_AXIS));
}

/** Returns the centre of the score's cell. ZADD can store scores outside of the grid. */
export function positionOfScore(score: number): Position {
  const whole = score >= 0 && score < 2 ** 64 ? Math.floor(score) : 0;
  const [high, low] = [Math.floor(whole / 2 ** 32), whole % 2 ** 32];
  const indexAt = (shift: number): number =>
    evenBitsOf(high >>> shift) * 2 ** 16 + evenBitsOf(low >>> shift);
  const cell = { column: indexAt(1), row: indexAt(0), bits: SCORE_BITS_PER_AXIS };
  const { west, east, south, north } = boundsOfCell(cell);
  return {
    longitude: Math.min((west + east) / 2, LONGITUDE_MAX),
    latitude: Math.min((south + north) / 2, LATITUDE_MAX),
  };
}

/** Returns the standard geohash, whose grid reaches the poles. A score has bits for ten digits. */
export function geohashText(position: Position): string {
  const hash = interleave(cellAt(position, SCORE_BITS_PER_AXIS, 90));
  const digits = Array.from({ length: 10 }, (_, at) => Math.floor(hash / 2 ** (47 - 5 * at)) % 32);
  return `${digits.map((digit) => TEXT_DIGITS.charAt(digit)).join("")}0`;
}

function interleave({ column, row }: Cell): number {
  const half = (shift: number): number =>
    2 * spreadBits((column >>> shift) & 0xffff) + spreadBits((row >>> shift) & 0xffff);
  return half(16) * 2 ** 32 + half(0);
}

/** Moves each of 16 bits to twice its position. */
function spreadBits(value: number): number {
  let bits = (value | (value << 8)) & 0x00ff00ff;
  bits = (bits | (bits << 4)) & 0x0f0f0f0f;
  bits = (bits | (bits << 2)) & 0x33333333;
  return (bits | (bits << 1)) & 0x55555555;
}

/** The inverse of spreadBits(), which ignores the odd bits. */
function evenBitsOf(value: number): number {
  let bits = value & 0x55555555;
  bits = (bits | (bits >>> 1)) & 0x33333333;
  bits = (bits | (bits >>> 2)) & 0x0f0f0f0f;
  bits = (bits | (bits >>> 4)) & 0x00ff00ff;
  return (bits | (bits >>> 8)) & 0xffff;
}
