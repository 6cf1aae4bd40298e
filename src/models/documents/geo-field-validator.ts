/**
 * Validates the fields that 2dsphere and 2d indexes cover. As in MongoDB, these indexes reject
 * documents with invalid geometry.
 */
import { isError } from "../../base/any-realm.ts";
import { finishSteps } from "../../base/steps.ts";
import { areEqual } from "../../bson/compare.ts";
import { bsonTypes, isArray, isDocument } from "../../bson/types.ts";
import { FieldPathReader } from "../../mql/expression/field-path-reader.ts";
import { compileFilter } from "../../mql/filter/compile-filter.ts";
import type { Filter } from "../../mql/filter/filter.ts";
import { PolygonValidationBudget, checkGeometry } from "../../mql/filter/geo/check-geometry.ts";
import {
  decodeGeoValue,
  EncodedGeoValue,
  geoFieldOf,
  geoValueAt,
  isGeoArray,
  isGeoDocument,
  geoChildrenOf,
  formatGeoValuePreview,
} from "../../mql/filter/geo/geo-value.ts";
import type { GeoValue } from "../../mql/filter/geo/geo-value.ts";
import { countWorkAndCheckYield } from "../../mql/filter/geo/geo-work.ts";
import { hasStrictWinding } from "../../mql/filter/geo/geometry.ts";
import {
  readCoordinateNumber,
  isValidLngLat,
  readLegacyCoordinatePair,
} from "../../mql/filter/geo/coordinates.ts";
import type { CoordinateRange } from "../../mql/filter/geo/planar-cell-grid.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { Pausable } from "../../mql/steps.ts";
import type { Index } from "./bucket.ts";
import { coordinateRangeOf2dIndex } from "./search-definition.ts";
import { createFieldsEqualPredicate } from "./search/same-fields.ts";

/** Throws an error with the reason if the value is not a valid geometry. */
type Check = (value: GeoValue) => Pausable<void>;

/** The `cpuWorkMeter` units of checking one coordinate pair. */
const LOCATION_WORK = 8;

export class GeoFieldValidator {
  readonly #names: readonly string[];
  readonly #reader: FieldPathReader;
  readonly #hasSameBytes: (a: Buffer, b: Buffer) => boolean;
  readonly #check: Check;
  readonly #partial: Filter | undefined;
  /** The results of prepare(): the error of each document, or undefined if it is valid. */
  #faults: WeakMap<Buffer, unknown> | undefined;

  constructor(path: string, check: Check, partial: Filter | undefined) {
    this.#names = path.split(".");
    this.#reader = new FieldPathReader(this.#names);
    this.#hasSameBytes = createFieldsEqualPredicate([path]);
    this.#check = check;
    this.#partial = partial;
  }

  static of(indexes: readonly Index[]): readonly GeoFieldValidator[] {
    return indexes.flatMap(({ key, others, partialFilter }) => {
      return [...key].flatMap(([path, kind]) => {
        if (kind !== "2dsphere" && kind !== "2d") return [];
        const partial =
          partialFilter && compileFilter(partialFilter, { now: 0, isKnownValid: true });
        if (kind === "2dsphere") return new GeoFieldValidator(path, checkOnSphere, partial);
        const interval = coordinateRangeOf2dIndex(others);
        return new GeoFieldValidator(path, (value) => checkOnPlane(value, interval), partial);
      });
    });
  }

  /**
   * Throws if the indexed field has an invalid geometry. A value that is unchanged from `before` is
   * accepted, because earlier software versions were less strict.
   */
  check(document: Buffer, before?: Buffer): void {
    if (this.#partial?.matches(document) === false) return;
    const wasIndexed = before !== undefined && this.#partial?.matches(before) !== false;
    if (wasIndexed && this.#hasSameBytes(document, before)) return;
    const error = this.#faults?.has(document)
      ? this.#faults.get(document)
      : finishSteps(this.#faultOf(document));
    if (error === undefined || (wasIndexed && this.#isUnchanged(document, before))) return;
    const reason = isError(error) ? error.message : String(error);
    const shown = formatGeoValuePreview(geoValueAt(document, bsonTypes.document, 0));
    if (error instanceof PlanarCoordinateError) {
      throw mqlError(error.code, `${reason} :: caused by :: ${shown}`);
    }
    throw mqlError(16755, `Can't extract geo keys: ${shown}  ${reason}`);
  }

  /** Does the work of check() for this Buffer object in advance. */
  *prepare(document: Buffer): Pausable<void> {
    if (this.#faults?.has(document) || this.#partial?.matches(document) === false) return;
    const fault = yield* this.#faultOf(document);
    (this.#faults ??= new WeakMap()).set(document, fault);
  }

  *#faultOf(document: Buffer): Pausable<unknown> {
    const value = (yield* this.#read(document)) ?? null;
    try {
      yield* this.#check(value);
      return undefined;
    } catch (error) {
      return error;
    }
  }

  #isUnchanged(document: Buffer, before: Buffer): boolean {
    const [value = null, old] = [document, before].map((each) => finishSteps(this.#read(each)));
    return old !== undefined && areEqual(decodeGeoValue(value), decodeGeoValue(old));
  }

  /** Reads the indexed field. A large shape is not decoded unless its path crosses an array. */
  *#read(document: Buffer): Pausable<GeoValue | undefined> {
    const whole = { bytes: document, type: bsonTypes.document, at: 0, end: document.length };
    let value: GeoValue | undefined = new EncodedGeoValue(whole);
    for (const name of this.#names) {
      if (isGeoArray(value)) return yield* this.#reader.readInSteps(document);
      value = geoFieldOf(value, name);
    }
    return value;
  }
}

class PlanarCoordinateError extends Error {
  readonly code: number;

  constructor(code: number, text: string) {
    super(text);
    this.code = code;
  }
}

function isEmpty(value: GeoValue): boolean {
  if (value instanceof EncodedGeoValue) return false;
  if (value === null) return true;
  return isDocument(value) ? value.size === 0 : isArray(value) && value.length === 0;
}

function* checkOnSphere(value: GeoValue, budget = new PolygonValidationBudget()): Pausable<void> {
  if (countWorkAndCheckYield(LOCATION_WORK)) yield;
  if (isEmpty(value)) return;
  const [first] = geoChildrenOf(value);
  if (isGeoArray(value) && readCoordinateNumber(first) === undefined) {
    for (const each of geoChildrenOf(value)) yield* checkOnSphere(each, budget);
  } else if (typeof geoFieldOf(value, "type") === "string") {
    yield* checkGeometry(value, budget);
    if (hasStrictWinding(value)) throw new Error("can't index geometry with strict winding order");
  } else if (isGeoDocument(value) || isGeoArray(value)) {
    const legacyPair = readLegacyCoordinatePair(value);
    if (legacyPair === undefined) throw new Error("Point must only contain numeric elements");
    if (!isValidLngLat(legacyPair)) {
      throw new Error(
        `Longitude/latitude is out of bounds, lng: ${legacyPair.x} lat: ${legacyPair.y}`,
      );
    }
  } else throw new Error(`geo element must be an array or object: ${formatGeoValuePreview(value)}`);
}

function* checkOnPlane(value: GeoValue, { min, max }: CoordinateRange): Pausable<void> {
  if (countWorkAndCheckYield(LOCATION_WORK)) yield;
  const [first, second] = geoChildrenOf(value);
  if (first === undefined) return;
  if (isGeoArray(value) && readCoordinateNumber(first) === undefined) {
    for (const each of geoChildrenOf(value)) yield* checkOnPlane(each, { min, max });
    return;
  }
  if (second === undefined) throw new PlanarCoordinateError(13068, "geo field only has 1 element");
  const legacyPair = readLegacyCoordinatePair(value);
  if (legacyPair === undefined) {
    throw new PlanarCoordinateError(
      16804,
      "location object expected, location array not in correct format",
    );
  }
  if ([legacyPair.x, legacyPair.y].every((each) => each >= min && each <= max)) return;
  throw new PlanarCoordinateError(13027, `point not in interval of [ ${min}, ${max} ]`);
}
