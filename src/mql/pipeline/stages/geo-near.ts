/**
 * Implements $geoNear, which returns documents in order of their distance from a point. Normally it
 * starts the pipeline with a $near query. In a sub-pipeline it sorts the documents itself, and the
 * point may be a variable. Without a `key` or known indexes, as on a view, it uses the first field
 * that contains locations.
 */
import { getOrCreate } from "../../../base/maps.ts";
import { toDouble } from "../../../bson/arithmetic.ts";
import {
  toBsonDouble,
  isArray,
  isDocument,
  isNumeric,
  typeNameOfValue,
} from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import { compileFilter } from "../../filter/compile-filter.ts";
import { EncodedGeoValue } from "../../filter/geo/geo-value.ts";
import { parseNearCondition } from "../../filter/geo/near-distance.ts";
import {
  findNearestLocation,
  createNearestLocationFinder,
} from "../../filter/geo/nearest-location.ts";
import type { NearestLocation } from "../../filter/geo/nearest-location.ts";
import type { TextAndGeoIndexes } from "../../filter/search-indexes.ts";
import {
  decodeDocumentInterruptibly,
  isLargeValue,
  decodeValueInSteps,
  decodeDocumentInSteps,
} from "../../large-values.ts";
import { toEncodedDocument, isDecoded } from "../../mql-document.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import { computeYieldingIfSlow } from "../../pauses.ts";
import type { SharedMemoryBudget } from "../../query-context.ts";
import { sortDocuments } from "../../sort-documents.ts";
import type { SortOrder } from "../../sort-order.ts";
import type { PausableIterable } from "../../steps.ts";
import { parseFieldPath, withValueAtPath } from "../field-path.ts";
import type { FieldPath } from "../field-path.ts";
import type { PipelineInputSpec } from "../pipeline.ts";
import { locationsOfFirstGeoField } from "../location-fields.ts";
import { requireDocumentArgument, DOCUMENTS_PER_TIME_SLICE, variablesOf } from "../stage.ts";
import type { Stage, StageContext } from "../stage.ts";

interface Near {
  /** The equivalent $near condition. */
  readonly conditions: BsonDocument;
  readonly nearest: (document: MqlDocument) => NearestLocation | undefined;
  readonly multiplier: number;
  readonly key: string | undefined;
  readonly distanceField: FieldPath;
  /** The output field for the nearest location (the `includeLocs` option). */
  readonly placeField: FieldPath | undefined;
  readonly memory: SharedMemoryBudget | undefined;
}

export function compileGeoNear(
  argument: BsonValue,
  context: StageContext,
): { readonly start: PipelineInputSpec; readonly stage: Stage } {
  const options = requireDocumentArgument(argument, "$geoNear");
  const query = queryOf(options);
  const fixed = usesVariables(options, context) ? undefined : nearOf(options, context);
  const key = fixed?.key;
  const hasIndex = context.searchIndexes?.geo !== undefined && context.isInner !== true;
  const isPlanned = key !== undefined && hasIndex;
  const own = fixed !== undefined && isPlanned ? fixed.conditions : new Map([["$exists", true]]);
  const onKey = new Map(key === undefined ? [] : [[key, own]]);
  const filters = [query, onKey].filter(({ size }) => size > 0);
  const filter = filters.length > 1 ? new Map([["$and", filters]]) : filters[0];
  if (filter !== undefined) compileFilter(filter, context);
  const variables = context.variables as Map<string, BsonValue>;
  const run = (documents: PausableIterable<MqlDocument>): PausableIterable<MqlDocument> => {
    const near = fixed ?? nearOf(options, context);
    return withDistances(isPlanned ? documents : inOrder(documents, near), near, variables);
  };
  return { start: { kind: "documents", filter }, stage: { fields: undefined, run } };
}

/**
 * Returns whether the point or a distance limit depends on `let` variables of $lookup, which are
 * known only at run time.
 */
function usesVariables(options: BsonDocument, context: StageContext): boolean {
  if (!context.laterVariables?.size) return false;
  return ["near", "minDistance", "maxDistance"].some((name) => {
    return !compileExpression(options.get(name) ?? null, context).isConstant;
  });
}

const knownOptions: ReadonlySet<string> = new Set([
  "distanceField",
  "distanceMultiplier",
  "includeLocs",
  "key",
  "maxDistance",
  "minDistance",
  "near",
  "query",
  "spherical",
  "uniqueDocs",
]);

function queryOf(options: BsonDocument): BsonDocument {
  for (const name of options.keys()) {
    if (name === "collation") {
      const text =
        "$geoNear does not accept the 'collation' parameter. Instead, specify a collation";
      throw mqlError(40227, `${text} for the entire aggregation command.`);
    }
    if (!knownOptions.has(name))
      throw mqlError("BadValue", `Unknown argument to $geoNear: ${name}`);
  }
  const query = options.get("query") ?? new Map();
  if (isDocument(query)) return query;
  throw mqlError(
    "TypeMismatch",
    `$geoNear 'query' must be an object, found ${typeNameOfValue(query)}`,
  );
}

function nearOf(options: BsonDocument, context: StageContext): Near {
  const constant = (value: BsonValue) => {
    const expression = compileExpression(value, context);
    return expression.evaluate(new Map(), variablesOf(context)) ?? null;
  };
  const given = options.get("near");
  if (given === undefined) throw mqlError(5860400, "$geoNear requires a 'near' argument");
  const near = constant(given);
  if (!isDocument(near) && !isArray(near)) {
    throw mqlError(5860402, "$geoNear requires constant 'near' to be an object or an array");
  }
  const number = (name: string) => {
    const value = options.get(name);
    const result = value === undefined ? undefined : constant(value);
    if (result === undefined || isNumeric(result)) return result;
    throw mqlError(
      "TypeMismatch",
      `$geoNear '${name}' must be a number, found ${typeNameOfValue(result)}`,
    );
  };
  const text = (name: string, code: number) => {
    const value = options.get(name);
    if (value === undefined || (typeof value === "string" && value !== "")) return value;
    throw mqlError(code, `$geoNear requires that '${name}' option is a String`);
  };
  const distanceField = text("distanceField", 16606);
  const locationField = text("includeLocs", 16607);
  if (distanceField === undefined) {
    throw mqlError(16605, "$geoNear requires a 'distanceField' option as a String");
  }
  const key = text("key", 14) ?? onlyGeoField(context.searchIndexes);
  const multiplier = toDouble(number("distanceMultiplier") ?? 1);
  if (!(multiplier >= 0))
    throw mqlError("BadValue", "$geoNear distanceMultiplier must be nonnegative");
  const conditions = conditionsOf(near, options.get("spherical") === true, {
    $minDistance: number("minDistance"),
    $maxDistance: number("maxDistance"),
  });
  if (key !== undefined) parseFieldPath(key);
  return {
    conditions,
    nearest: nearestFinder(key, conditions),
    multiplier,
    key,
    distanceField: parseFieldPath(distanceField),
    placeField: locationField === undefined ? undefined : parseFieldPath(locationField),
    memory: context.memory,
  };
}

/**
 * Builds the equivalent $near or $nearSphere condition. Distances are in metres only for a GeoJSON
 * point.
 */
function conditionsOf(
  near: BsonValue,
  isSpherical: boolean,
  given: Readonly<Record<string, BsonValue | undefined>>,
): BsonDocument {
  const limits = Object.entries(given).filter((entry): entry is [string, BsonValue] => {
    return entry[1] !== undefined;
  });
  const isPoint = isDocument(near) && near.has("type");
  if (isPoint) return new Map([["$near", new Map([["$geometry", near], ...limits])]]);
  return new Map([[isSpherical ? "$nearSphere" : "$near", near], ...limits]);
}

/**
 * Returns the field of the collection's only geo index, or undefined if the indexes are not known.
 */
function onlyGeoField(indexes: TextAndGeoIndexes | undefined): string | undefined {
  const geo = indexes?.geo;
  if (geo === undefined) return undefined;
  for (const kind of ["2d", "2dsphere"]) {
    const found = geo.filter((index) => index.kind === kind);
    if (found.length === 1) return found[0]?.path;
    if (found.length === 0) continue;
    const text = `There is more than one ${kind} index; unsure which to use for $geoNear`;
    throw mqlError("IndexNotFound", text);
  }
  const text = "$geoNear requires a 2d or 2dsphere index, but none were found";
  throw mqlError("IndexNotFound", text);
}

function nearestFinder(key: string | undefined, conditions: BsonDocument): Near["nearest"] {
  const near = parseNearCondition(conditions);
  if (key === undefined) {
    return (document) =>
      findNearestLocation(locationsOfFirstGeoField(decodeDocumentInterruptibly(document)), near);
  }
  const find = createNearestLocationFinder(key, near);
  // Cache the encoded documents, because the function below is called again after each
  // interruption.
  const encoded = new WeakMap<BsonDocument, Buffer>();
  return (document) => {
    if (!isDecoded(document)) return find(document);
    return find(getOrCreate(encoded, document, () => toEncodedDocument(document)));
  };
}

function* withDistances(
  documents: PausableIterable<MqlDocument>,
  { nearest, distanceField, placeField, multiplier }: Near,
  variables: Map<string, BsonValue>,
): PausableIterable<MqlDocument> {
  for (const document of documents) {
    const own = document && (yield* computeYieldingIfSlow(nearest, document));
    if (document === undefined || own === undefined) {
      yield undefined;
      continue;
    }
    const distance = toBsonDouble(own.distance * multiplier);
    const matchedLocation =
      own.place instanceof EncodedGeoValue ? yield* decodeValueInSteps(own.place.raw) : own.place;
    // The document is decoded first, because adding a large location to BSON would encode it
    // without yielding to the event loop.
    const isLarge = placeField !== undefined && isLargeValue(matchedLocation);
    const target = isLarge ? yield* decodeDocumentInSteps(document) : document;
    variables.set("meta.geoNearDistance", distance).set("meta.geoNearPoint", matchedLocation);
    const result = withValueAtPath(target, distanceField, distance);
    yield placeField === undefined ? result : withValueAtPath(result, placeField, matchedLocation);
  }
}

/** Sorts documents by distance, dropping those without a location within the limits. */
function inOrder(
  documents: PausableIterable<MqlDocument>,
  near: Near,
): PausableIterable<MqlDocument> {
  const order: SortOrder = {
    fields: [],
    keyOf: (document) => [near.nearest(document)?.distance],
    compare: ([a], [b]) => (a as number) - (b as number),
  };
  return sortDocuments(withLocations(documents, near), order, { memory: near.memory });
}

function* withLocations(
  documents: PausableIterable<MqlDocument>,
  { nearest }: Near,
): PausableIterable<MqlDocument> {
  let dropped = 0;
  for (const document of documents) {
    if (document === undefined || (yield* computeYieldingIfSlow(nearest, document)) !== undefined)
      yield document;
    else if (++dropped % DOCUMENTS_PER_TIME_SLICE === 0) yield undefined;
  }
}
