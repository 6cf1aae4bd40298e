/**
 * The rules that MongoDB has for well-formed GeoJSON in queries and in 2dsphere indexes: no empty
 * or nested collections, no ring that crosses or touches itself, and holes inside their shell.
 *
 * Validation runs while a filter is compiled or a document is written, where nothing can yield to
 * the event loop. Its work is linear unless very many edges have overlapping boxes, and a budget
 * ends that case.
 */
import { cpuWorkMeter } from "../../../base/work-meter.ts";
import { isDocument } from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import { geoFieldOf, geoChildrenOf, formatGeoValuePreview } from "./geo-value.ts";
import type { GeoValue } from "./geo-value.ts";
import { parseQueryGeometry, parseGeometry } from "./geometry.ts";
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

/** The work that validating all polygons of one document or filter may take. */
export class PolygonValidationBudget {
  #allowed = WORK_BASE;
  #spent = 0;

  faultOf(polygons: readonly Polygon[]): string | undefined {
    for (const { shell, holes } of polygons) {
      for (const { size } of [shell, ...holes.all]) {
        this.#allowed += WORK_PER_RING + WORK_PER_VERTEX * size;
      }
    }
    this.#allowed = Math.min(this.#allowed, WORK_MAX);
    const start = cpuWorkMeter.done - this.#spent;
    const check = (): void => {
      if (cpuWorkMeter.done - start <= this.#allowed) return;
      const text = `Polygon needs more than ${this.#allowed} steps to validate`;
      throw geoError(`${text}: use fewer rings, or fewer long edges close together`);
    };
    const fault = firstFault(polygons, (polygon) => faultOfPolygon(polygon, check));
    this.#spent = cpuWorkMeter.done - start;
    return fault;
  }
}

/**
 * Operands that have already passed validation. They are cached because a query may compile its
 * filter several times.
 */
const validOperands = new WeakSet<BsonDocument>();

/** Validates the GeoJSON in a query. Each shape is a geo operator with its argument. */
export function checkQueryGeometries(shapes: readonly BsonDocument[]): void {
  const budget = new PolygonValidationBudget();
  for (const shape of shapes) {
    const [argument] = shape.values();
    const value = isDocument(argument) ? argument.get("$geometry") : undefined;
    if (!isDocument(value) || validOperands.has(value)) continue;
    checkParsed(value, parseQueryGeometry(value), budget);
    validOperands.add(value);
  }
}

/** Throws an mqlError for GeoJSON that is not valid. */
export function checkGeometry(value: GeoValue, budget = new PolygonValidationBudget()): void {
  checkParsed(value, parseGeometry(value), budget);
}

function checkParsed(
  value: GeoValue,
  { polygons }: Geometry,
  budget: PolygonValidationBudget,
): void {
  const fault = faultOfParts(value) ?? budget.faultOf(polygons);
  if (fault !== undefined) throw geoError(`${fault}: ${formatGeoValuePreview(value)}`);
}

function firstFault<T>(
  items: Iterable<T>,
  faultOf: (item: T) => string | undefined,
): string | undefined {
  for (const item of items) {
    const fault = faultOf(item);
    if (fault !== undefined) return fault;
  }
  return undefined;
}

function faultOfParts(value: GeoValue): string | undefined {
  const type = String(geoFieldOf(value, "type"));
  const name = type === "GeometryCollection" ? "geometries" : "coordinates";
  const parts = geoFieldOf(value, name);
  const [first] = geoChildrenOf(parts);
  if (first === undefined) return `${type} ${name} must have at least 1 element`;
  if (name === "coordinates") return undefined;
  return firstFault(geoChildrenOf(parts), (each) => {
    const isNested = geoFieldOf(each, "type") === type;
    return isNested ? "GeometryCollections cannot be nested" : faultOfParts(each);
  });
}

function faultOfPolygon({ shell, holes }: Polygon, check: () => void): string | undefined {
  const corners = new VertexSet(shell, check);
  const fault = firstFault([shell, ...holes.all], (ring) => {
    const vertices = ring === shell ? corners : new VertexSet(ring, check);
    if (vertices.hasDuplicates) return "Loop is not valid: duplicate vertices";
    return ring.crosses(ring, check) ? "Loop is not valid: edges cross" : undefined;
  });
  if (fault !== undefined || holes.all.length === 0) return fault;
  for (const [at, hole] of holes.all.entries()) {
    if (corners.countShared(hole) > 1) {
      return `Loop ${at + 1} shares more than one vertex with its parent loop 0`;
    }
    if (beginsOutside(hole, shell, check) || hole.crosses(shell, check)) {
      return "Secondary loops not contained by first exterior loop - secondary loops must be holes";
    }
  }
  if (holes.somePair((a, b) => a.crosses(b, check))) {
    return "Polygon isn't valid: interior loops cross";
  }
  const isNested = new ShapeSpatialIndex(holes.all.slice(0, COMPARED_HOLES_MAX)).somePair(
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
