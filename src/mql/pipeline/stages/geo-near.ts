/**
 * $geoNear: the documents in the order of their distance from a place. Without a `key`, the places
 * are those of the first field that has some.
 */
import { toDouble } from "../../../bson/arithmetic.ts";
import { doubleOf, isArray, isDocument, isNumeric, typeName } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { encodeValue } from "../../../bson/write.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import { compileFilter } from "../../filter/compile-filter.ts";
import { conjunctsOf } from "../../filter/document-rank.ts";
import { indexKindsFor, nearDistance } from "../../filter/geo/near-distance.ts";
import type { ValueDistance } from "../../filter/geo/near-distance.ts";
import { checkGeoIndex } from "../../filter/search-indexes.ts";
import type { SearchIndexes } from "../../filter/search-indexes.ts";
import { valuesOf } from "../../mql-document.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import type { SharedMemory } from "../../query-context.ts";
import { sortDocuments } from "../../sort-documents.ts";
import type { SortOrder } from "../../sort-order.ts";
import type { Steps } from "../../steps.ts";
import { fieldPath, withValueAt } from "../field-path.ts";
import type { FieldPath } from "../field-path.ts";
import type { PipelineStart } from "../pipeline.ts";
import { firstPlaces, placesAt } from "../place-fields.ts";
import { documentArgument, TURN_DOCUMENTS, variablesOf } from "../stage.ts";
import type { Stage, StageContext } from "../stage.ts";

interface Near {
  readonly distance: ValueDistance;
  readonly multiplier: number;
  readonly key: FieldPath | undefined;
  readonly distanceField: FieldPath;
  /** Where the place goes that was the nearest. */
  readonly placeField: FieldPath | undefined;
  readonly memory: SharedMemory | undefined;
}

export function compileGeoNear(
  argument: BsonValue,
  context: StageContext,
): { readonly start: PipelineStart; readonly stage: Stage } {
  const options = documentArgument(argument, "$geoNear");
  const query = queryOf(options);
  compileFilter(query, context);
  const near = nearOf(options, context);
  const { key } = near;
  const exists =
    key === undefined ? [] : [new Map([[key.join("."), new Map([["$exists", true]])]])];
  const filters = [...(query.size > 0 ? [query] : []), ...exists];
  const filter = filters.length > 1 ? new Map([["$and", filters]]) : filters[0];
  return {
    start: { kind: "documents", filter },
    stage: {
      fields: undefined,
      run: (documents) => inOrder(documents, near, context.variables as Map<string, BsonValue>),
    },
  };
}

const known: ReadonlySet<string> = new Set([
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
    if (!known.has(name)) throw mqlError("BadValue", `Unknown argument to $geoNear: ${name}`);
  }
  const query = options.get("query") ?? new Map();
  if (isDocument(query)) return query;
  throw mqlError("TypeMismatch", `$geoNear 'query' must be an object, found ${typeName(query)}`);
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
      `$geoNear '${name}' must be a number, found ${typeName(result)}`,
    );
  };
  const text = (name: string, code: number) => {
    const value = options.get(name);
    if (value === undefined || (typeof value === "string" && value !== "")) return value;
    throw mqlError(code, `$geoNear requires that '${name}' option is a String`);
  };
  const [distanceField, placeField] = [text("distanceField", 16606), text("includeLocs", 16607)];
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
  if (key !== undefined && context.searchIndexes !== undefined) {
    const { node } = compileFilter(queryOf(options), context);
    const kinds = indexKindsFor(conditions);
    checkGeoIndex(context.searchIndexes, { path: key, kinds }, conjunctsOf(node));
  }
  return {
    distance: nearDistance(conditions),
    multiplier,
    key: key === undefined ? undefined : fieldPath(key),
    distanceField: fieldPath(distanceField),
    placeField: placeField === undefined ? undefined : fieldPath(placeField),
    memory: context.memory,
  };
}

/** As $near has it: from a point of GeoJSON in metres, else in the unit of the coordinates. */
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

/** The field of the only geo index; undefined: the indexes are not known. */
function onlyGeoField(indexes: SearchIndexes | undefined): string | undefined {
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

interface Found {
  readonly distance: number;
  readonly place: BsonValue;
}

/** Documents without a place within the limits are left out. */
function* inOrder(
  documents: Steps<MqlDocument>,
  near: Near,
  variables: Map<string, BsonValue>,
): Steps<MqlDocument> {
  const found = new WeakMap<MqlDocument, Found>();
  const order: SortOrder = {
    fields: [],
    keyOf: (document) => [found.get(document)?.distance],
    compare: ([a], [b]) => (a as number) - (b as number),
  };
  const limits = { memory: near.memory };
  for (const document of sortDocuments(withPlaces(documents, near, found), order, limits)) {
    const own = document === undefined ? undefined : found.get(document);
    if (document === undefined || own === undefined) {
      yield undefined;
      continue;
    }
    const { distanceField, placeField, multiplier } = near;
    const distance = doubleOf(own.distance * multiplier);
    variables.set("meta.geoNearDistance", distance).set("meta.geoNearPoint", own.place);
    const result = withValueAt(document, distanceField, distance);
    yield placeField === undefined ? result : withValueAt(result, placeField, own.place);
  }
}

function* withPlaces(
  documents: Steps<MqlDocument>,
  near: Near,
  found: WeakMap<MqlDocument, Found>,
): Steps<MqlDocument> {
  let dropped = 0;
  for (const document of documents) {
    const nearest = document === undefined ? undefined : nearestOf(document, near);
    if (document !== undefined && nearest !== undefined) {
      found.set(document, nearest);
      yield document;
    } else if (document === undefined || ++dropped % TURN_DOCUMENTS === 0) yield undefined;
  }
}

function nearestOf(document: MqlDocument, { key, distance }: Near): Found | undefined {
  const values = valuesOf(document);
  let nearest: Found | undefined;
  for (const place of key === undefined ? firstPlaces(values) : placesAt(values, key)) {
    const { bytes, type, at } = encodeValue(place);
    const own = distance(bytes, type, at);
    if (own !== undefined && !(own >= (nearest?.distance ?? Number.POSITIVE_INFINITY))) {
      nearest = { distance: own, place };
    }
  }
  return nearest;
}
