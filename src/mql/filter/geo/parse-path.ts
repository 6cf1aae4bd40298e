/** Reads the coordinates of GeoJSON lines and rings into typed arrays. */
import { countCpuWork } from "../../../base/work-meter.ts";
import type { ElementCursor } from "../../../bson/read.ts";
import { bsonTypes } from "../../../bson/types.ts";
import type { BsonArray } from "../../../bson/types.ts";
import type { Pausable } from "../../steps.ts";
import { EncodedGeoValue, geoValueOf, isGeoArray, formatGeoValuePreview } from "./geo-value.ts";
import type { GeoValue } from "./geo-value.ts";
import { countWorkAndCheckYield } from "./geo-work.ts";
import { Polyline } from "./path.ts";
import { parseCoordinates, pointFromCoordinates, geoError } from "./coordinates.ts";
import type { Coordinates } from "./coordinates.ts";
import { Ring } from "./ring.ts";

/**
 * The number of vertices that are processed between two checks of whether to yield to the event
 * loop.
 */
const BATCH = 1_024;
/** The CPU cost, in `cpuWorkMeter` units, of allocating the arrays of a path. */
const PATH_WORK = 30;

export function* parseLineString(value: GeoValue): Pausable<Polyline> {
  const numbers = yield* readCoordinates(value);
  yield* toVectors(numbers);
  if (numbers.length / 3 >= 2) return new Polyline(numbers);
  throw geoError(
    `GeoJSON LineString must have at least 2 vertices: ${formatGeoValuePreview(value)}`,
  );
}

export function* parseRing(value: GeoValue): Pausable<Ring> {
  if (!isGeoArray(value)) throw geoError("Polygon coordinates must be an array of arrays");
  const numbers = yield* readCoordinates(value);
  if (numbers.length === 0 || !areEqual(numbers, 0, numbers.length - 3)) {
    throw geoError(`Loop is not closed: ${formatGeoValuePreview(value)}`);
  }
  if (countDifferent(numbers) < 3) {
    throw geoError(`Loop must have at least 3 different vertices: ${formatGeoValuePreview(value)}`);
  }
  yield* toVectors(numbers);
  return new Ring(numbers);
}

/**
 * Reads three numbers per vertex: the longitude, the latitude and a spare slot that toVectors()
 * fills.
 */
function* readCoordinates(list: GeoValue): Pausable<Float64Array> {
  const { count, next } =
    list instanceof EncodedGeoValue
      ? encodedCoordinates(list)
      : decodedCoordinates(list as BsonArray);
  const numbers = new Float64Array(3 * count);
  countCpuWork(PATH_WORK);
  yield* inBatches(count, (from, to) => {
    for (let at = from; at < to; at++) {
      const { x, y } = next();
      numbers[3 * at] = x;
      numbers[3 * at + 1] = y;
    }
  });
  return numbers;
}

interface CoordinateReader {
  readonly count: number;
  readonly next: () => Coordinates;
}

function decodedCoordinates(list: BsonArray): CoordinateReader {
  let at = 0;
  return { count: list.length, next: () => parseCoordinates(list[at++]) };
}

function encodedCoordinates(list: EncodedGeoValue): CoordinateReader {
  let count = 0;
  for (const each = list.elements(); each.next();) count++;
  countCpuWork(count / 4);
  const elements = list.elements();
  const { buffer, byteOffset, length } = elements.bytes;
  const view = new DataView(buffer, byteOffset, length);
  const next = (): Coordinates => {
    elements.next();
    return pairOfDoubles(elements, view) ?? parseCoordinates(geoValueOf(elements));
  };
  return { count, next };
}

/**
 * Reads the usual vertex, an array of two doubles, directly. The layout is an i32 length and two
 * elements, each with a type byte, a one-byte name, 00 and a double.
 */
function pairOfDoubles(
  { bytes, type, at }: ElementCursor,
  view: DataView,
): Coordinates | undefined {
  if (type !== bsonTypes.array) return undefined;
  if (!beginsDouble(bytes, at + 4) || !beginsDouble(bytes, at + 15)) return undefined;
  const x = view.getFloat64(at + 7, true);
  const y = view.getFloat64(at + 18, true);
  return Number.isFinite(x + y) ? { x, y } : undefined;
}

function beginsDouble(bytes: Buffer, at: number): boolean {
  return bytes[at] === bsonTypes.double && bytes[at + 1] !== 0 && bytes[at + 2] === 0;
}

/** Converts longitudes and latitudes to unit vectors in place. */
function toVectors(numbers: Float64Array): Pausable<void> {
  return inBatches(numbers.length / 3, (from, to) => {
    for (let at = 3 * from; at < 3 * to; at += 3) {
      const { x, y, z } = pointFromCoordinates({
        x: numbers[at] as number,
        y: numbers[at + 1] as number,
      });
      numbers[at] = x;
      numbers[at + 1] = y;
      numbers[at + 2] = z;
    }
  });
}

function* inBatches(count: number, run: (from: number, to: number) => void): Pausable<void> {
  for (let from = 0; from < count; from += BATCH) {
    const to = Math.min(from + BATCH, count);
    run(from, to);
    if (countWorkAndCheckYield(1.5 * (to - from))) yield undefined;
  }
}

function areEqual(numbers: Float64Array, a: number, b: number): boolean {
  return numbers[a] === numbers[b] && numbers[a + 1] === numbers[b + 1];
}

/** Counts distinct vertices, stopping at 3. */
function countDifferent(numbers: Float64Array): number {
  const found: number[] = [];
  for (let at = 0; at < numbers.length && found.length < 3; at += 3) {
    if (!found.some((other) => areEqual(numbers, at, other))) found.push(at);
  }
  return found.length;
}
