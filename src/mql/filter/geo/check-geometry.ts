/**
 * The rules that MongoDB has for well-formed GeoJSON in queries and in 2dsphere indexes: no empty
 * or nested collections, no ring that crosses or touches itself, and holes inside their shell.
 *
 * Validation cannot pause in every place, for example while a filter is compiled. Its work is linear
 * unless very many edges have overlapping boxes, and a budget ends that case.
 */
import { isCronosError } from "../../../base/errors.ts";
import { wrapEachStep } from "../../../base/steps.ts";
import { cpuWorkMeter } from "../../../base/work-meter.ts";
import { isDocument } from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import type { Pausable } from "../../steps.ts";
import { geoFieldOf, geoChildrenOf, formatGeoValuePreview } from "./geo-value.ts";
import type { GeoValue } from "./geo-value.ts";
import { countWorkAndCheckYield, runWithoutYielding } from "./geo-work.ts";
import { parseQueryGeometryInSteps, parseGeometryInSteps } from "./geometry.ts";
import type { Geometry } from "./geometry.ts";
import { geoError } from "./coordinates.ts";
import type { Polygon } from "./polygon.ts";
import type { Ring } from "./ring.ts";
import { ShapeSpatialIndex } from "./shape-spatial-index.ts";
import { VertexSet } from "./vertex-set.ts";

/**
 * The number of holes that are checked for nesting. The check compares pairs, so further holes are
 * skipped.
 */
const COMPARED_HOLES_MAX = 100;

/**
 * The validation budget is a base amount per document or filter, plus an amount per vertex and
 * ring, up to WORK_MAX.
 */
const WORK_BASE = 1_000_000;
const WORK_PER_VERTEX = 12;
const WORK_PER_RING = 400;
const WORK_MAX = 4_000_000;

/** Steps that return the reason why a shape is invalid, if it is. */
type FaultSearch = Pausable<string | undefined>;

/** The work that validating all polygons of one document or filter may take. */
export class PolygonValidationBudget {
  #allowed = WORK_BASE;
  #spent = 0;

  faultOf(polygons: readonly Polygon[]): FaultSearch {
    for (const { shell, holes } of polygons) {
      for (const { size } of [shell, ...holes.all]) {
        this.#allowed += WORK_PER_RING + WORK_PER_VERTEX * size;
      }
    }
    this.#allowed = Math.min(this.#allowed, WORK_MAX);
    let start = 0;
    const check = (): void => {
      if (cpuWorkMeter.done - start <= this.#allowed) return;
      const text = `Polygon needs more than ${this.#allowed} steps to validate`;
      throw geoError(`${text}: use fewer rings, or fewer long edges close together`);
    };
    const search = firstFault(polygons, (polygon) => faultOfPolygon(polygon, check));
    // The meter also counts the work of others during a pause.
    return wrapEachStep(search, (step) => {
      start = cpuWorkMeter.done - this.#spent;
      const result = step();
      this.#spent = cpuWorkMeter.done - start;
      return result;
    });
  }
}

/**
 * Operands that have already passed validation. They are cached because a query may compile its
 * filter several times.
 */
const validOperands = new WeakSet<BsonDocument>();

interface FailedValidation {
  readonly operands: ReadonlySet<BsonDocument>;
  readonly error: Error;
}

/** A request reports the error that its preparation has found. The key is the first operand. */
const failures = new WeakMap<BsonDocument, FailedValidation>();

/** Validates the GeoJSON in a query. Each shape is a geo operator with its argument. */
export function checkQueryGeometries(shapes: readonly BsonDocument[]): void {
  if (shapes.length > 0) runWithoutYielding(checkQueryGeometriesInSteps(shapes));
}

export function* checkQueryGeometriesInSteps(shapes: readonly BsonDocument[]): Pausable<void> {
  const budget = new PolygonValidationBudget();
  const unchecked = new Set(geometryOperandsOf(shapes).filter((each) => !validOperands.has(each)));
  const [first] = unchecked;
  if (first === undefined) return;
  const failed = failures.get(first);
  if (failed && [...failed.operands].every((each) => unchecked.has(each))) throw failed.error;
  try {
    for (const value of unchecked) {
      yield* checkParsed(value, yield* parseQueryGeometryInSteps(value), budget);
      if (countWorkAndCheckYield()) yield;
    }
  } catch (error) {
    if (isCronosError(error)) failures.set(first, { operands: unchecked, error });
    throw error;
  }
  // The shapes share the budget, so after an error they must all be validated again.
  for (const value of unchecked) validOperands.add(value);
}

/** Returns the arguments of $geometry. */
export function geometryOperandsOf(shapes: readonly BsonDocument[]): readonly BsonDocument[] {
  return shapes.flatMap((shape) => {
    const [argument] = shape.values();
    const value = isDocument(argument) ? argument.get("$geometry") : undefined;
    return isDocument(value) ? [value] : [];
  });
}

/** Throws an mqlError for GeoJSON that is not valid. */
export function* checkGeometry(
  value: GeoValue,
  budget = new PolygonValidationBudget(),
): Pausable<void> {
  yield* checkParsed(value, yield* parseGeometryInSteps(value), budget);
}

function* checkParsed(
  value: GeoValue,
  { polygons }: Geometry,
  budget: PolygonValidationBudget,
): Pausable<void> {
  let fault = yield* faultOfParts(value);
  if (polygons.length > 0) fault ??= yield* budget.faultOf(polygons);
  if (fault !== undefined) throw geoError(`${fault}: ${formatGeoValuePreview(value)}`);
}

function* firstFault<T>(items: Iterable<T>, faultOf: (item: T) => FaultSearch): FaultSearch {
  for (const item of items) {
    const fault = yield* faultOf(item);
    if (fault !== undefined) return fault;
    if (countWorkAndCheckYield(0)) yield;
  }
  return undefined;
}

function* faultOfParts(value: GeoValue): FaultSearch {
  const type = String(geoFieldOf(value, "type"));
  const name = type === "GeometryCollection" ? "geometries" : "coordinates";
  const parts = geoFieldOf(value, name);
  const [first] = geoChildrenOf(parts);
  if (first === undefined) return `${type} ${name} must have at least 1 element`;
  if (name === "coordinates") return undefined;
  return yield* firstFault(geoChildrenOf(parts), faultOfMember);
}

function* faultOfMember(value: GeoValue): FaultSearch {
  const isNested = geoFieldOf(value, "type") === "GeometryCollection";
  return isNested ? "GeometryCollections cannot be nested" : yield* faultOfParts(value);
}

function* faultOfRing(ring: Ring, vertices: VertexSet, check: () => void): FaultSearch {
  if (!(yield* vertices.fill())) return "Loop is not valid: duplicate vertices";
  return (yield* ring.crosses(ring, check)) ? "Loop is not valid: edges cross" : undefined;
}

function* faultOfPolygon({ shell, holes }: Polygon, check: () => void): FaultSearch {
  const corners = new VertexSet(shell, check);
  const fault = yield* firstFault([shell, ...holes.all], (ring) => {
    return faultOfRing(ring, ring === shell ? corners : new VertexSet(ring, check), check);
  });
  if (fault !== undefined || holes.all.length === 0) return fault;
  for (const [at, hole] of holes.all.entries()) {
    if (corners.countShared(hole) > 1) {
      return `Loop ${at + 1} shares more than one vertex with its parent loop 0`;
    }
    if (beginsOutside(hole, shell, check) || (yield* hole.crosses(shell, check))) {
      return "Secondary loops not contained by first exterior loop - secondary loops must be holes";
    }
  }
  if (yield* holes.somePair((a, b) => a.crosses(b, check))) {
    return "Polygon isn't valid: interior loops cross";
  }
  const isNested = yield* new ShapeSpatialIndex(holes.all.slice(0, COMPARED_HOLES_MAX)).somePair(
    (a, b) => {
      check();
      return beginsIn(a, b) || beginsIn(b, a);
    },
  );
  return isNested ? "Polygon interior loops cannot be nested" : undefined;
}

/**
 * Returns whether a hole lies outside the shell, judging by its first vertex that is not on the
 * shell.
 */
function beginsOutside(hole: Ring, shell: Ring, check: () => void): boolean {
  for (const point of hole.points()) {
    check();
    if (!shell.has(point)) return !shell.encloses(point);
  }
  return false;
}

function beginsIn(inner: Ring, outer: Ring): boolean {
  const start = inner.point(0);
  return outer.encloses(start) && !outer.has(start);
}
