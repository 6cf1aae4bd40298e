/** Compiles sort specifications such as {a: 1, "b.c": -1, score: {$meta: "textScore"}}. */
import { isBytes } from "../base/any-realm.ts";
import { compareValues } from "../bson/compare.ts";
import { toDescendingKey } from "../bson/ordered-key.ts";
import { isDocument, isNumeric } from "../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../bson/types.ts";
import {
  encodeDocumentIfSmall,
  encodeDocumentInSteps,
  runGeneratorInterruptibly,
  LARGE_VALUE_BYTES,
  decodeValueInSteps,
} from "./large-values.ts";
import { isMetaOperatorKeyword, createMetadataGetter } from "./meta-operator.ts";
import type { MetadataGetter, MetaOperatorContext } from "./meta-operator.ts";
import { toEncodedDocument } from "./mql-document.ts";
import type { MqlDocument } from "./mql-document.ts";
import { mqlError } from "./mql-error.ts";
import { parseFieldPath } from "./pipeline/field-path.ts";
import { formatFieldForError, formatValueForError } from "./format-value-for-error.ts";
import {
  readSortKey,
  readSortKeyInSteps,
  toSortableString,
  toSortableStringInSteps,
  toDecodedSortValue,
  readTopLevelSortValue,
  parseSortPath,
} from "./sort-order-keys.ts";
import type { SortKeyReader } from "./sort-order-keys.ts";
import type { SortField, SortKey, SortOrder } from "./sort-order.ts";
import type { Pausable } from "./steps.ts";
import { isWholeNumber, truncateToInt64 } from "./whole-number.ts";

/** The maximum number of sort fields, which is the same as for an index. */
const FIELDS_MAX = 32;

interface Part {
  readonly field: SortField;
  readonly meta: MetadataGetter | undefined;
}

export function compileSort(spec: BsonDocument, context: MetaOperatorContext): SortOrder {
  if (spec.size > FIELDS_MAX) throw mqlError(13103, "too many compound keys");
  const parts = [...spec].map(([name, value]) => parsePart(name, value, { spec, context }));
  const compare = keyComparator(parts, context);
  const own = parts.filter(({ meta }) => meta === undefined);
  const paths = own.map(({ field }) => field.path);
  const reader: SortKeyReader = {
    paths: paths.map(parseSortPath),
    keep: context.collation === undefined ? toSortableString : toDecodedSortValue,
    keepLarge: context.collation === undefined ? toSortableStringInSteps : decodeValueInSteps,
    compare: keyComparator(own, context),
  };
  const readFields = fieldReader(reader);
  const tops = own.length < parts.length ? undefined : new Set(paths.map(topOf));
  const withMeta = (values: readonly unknown[], document: MqlDocument): BsonArray => {
    if (tops !== undefined) return values as BsonArray;
    const bytes = toEncodedDocument(document);
    let next = 0;
    return parts.map(({ meta }) => (meta?.(bytes) ?? values[next++]) as BsonValue);
  };
  function* largeKey(document: MqlDocument): Pausable<BsonArray> {
    return (yield* readSortKeyInSteps(yield* encodeDocumentInSteps(document), reader)) as BsonArray;
  }
  return {
    fields: parts.map(({ field }) => field),
    keyOf: (document) => {
      const needed = tops === undefined ? document : withOnly(tops, document);
      const bytes = encodeDocumentIfSmall(needed);
      const isSmall = bytes !== undefined && bytes.length <= LARGE_VALUE_BYTES;
      // Computing a $meta distance can be interrupted, so it must happen outside of the generator.
      const values = isSmall ? readFields(bytes) : runGeneratorInterruptibly(largeKey(needed));
      return withMeta(values, bytes ?? needed);
    },
    compare,
    bytesOf: tops === undefined || context.collation !== undefined ? undefined : joiner(parts),
  };
}

function joiner(parts: readonly Part[]): (key: SortKey) => string {
  const descending = parts.map(({ field }) => field.isDescending);
  return (key) => {
    let bytes = "";
    for (let at = 0; at < descending.length; at++) {
      const part = key[at] as string;
      bytes += descending[at] === true ? toDescendingKey(part) : part;
    }
    return bytes;
  };
}

/**
 * Reduces a decoded document to the fields in `tops`, so that only these fields have to be encoded.
 */
function withOnly(tops: ReadonlySet<string>, document: MqlDocument): MqlDocument {
  if (isBytes(document)) return document;
  const fields = new Map<string, BsonValue>();
  for (const name of tops) {
    const value = document.get(name);
    if (value !== undefined) fields.set(name, value);
  }
  return fields;
}

function topOf(path: string): string {
  return path.split(".", 1)[0] as string;
}

type Compare = (a: unknown, b: unknown) => number;

/** Returns a function that compares sort keys field by field. */
function keyComparator(
  parts: readonly Part[],
  context: MetaOperatorContext,
): SortKeyReader["compare"] {
  const orders = parts.map((part) => partOrder(part, context));
  return (a, b) => {
    for (let at = 0; at < orders.length; at++) {
      const order = (orders[at] as Compare)(a[at], b[at]);
      if (order !== 0) return order;
    }
    return 0;
  };
}

function partOrder({ field, meta }: Part, { collation }: MetaOperatorContext): Compare {
  const sign = field.isDescending ? -1 : 1;
  if (meta !== undefined) return (a, b) => sign * ((a as number) - (b as number));
  if (collation !== undefined) {
    const { compareText } = collation;
    return (a, b) => sign * compareValues(a as BsonValue, b as BsonValue, compareText);
  }
  return (a, b) => (a === b ? 0 : (a as string) < (b as string) ? -sign : sign);
}

/**
 * Returns a function that reads a document's sort key. Its fast path handles the common case
 * without arrays, in which there is only one candidate key.
 */
function fieldReader(reader: SortKeyReader): (document: Buffer) => readonly unknown[] {
  const { paths, keep } = reader;
  return (bytes) => {
    const key: unknown[] = [];
    for (const path of paths) {
      const value = readTopLevelSortValue(bytes, path, keep);
      if (value === undefined) return readSortKey(bytes, reader);
      key.push(value);
    }
    return key;
  };
}

interface SortPartContext {
  readonly spec: BsonDocument;
  readonly context: MetaOperatorContext;
}

function parsePart(name: string, value: BsonValue, { spec, context }: SortPartContext): Part {
  if (name === "$natural") return naturalPart(value, spec);
  if (isDocument(value)) return metaPart(value, context);
  if (!isNumeric(value)) {
    throw mqlError(
      15974,
      `Illegal key in $sort specification: ${formatFieldForError(name, value)}`,
    );
  }
  const direction = isWholeNumber(value) ? truncateToInt64(value) : undefined;
  if (direction !== 1n && direction !== -1n) {
    throw mqlError(15975, "$sort key ordering must be 1 (for ascending) or -1 (for descending)");
  }
  parseFieldPath(name);
  return { field: { path: name, isDescending: direction < 0n }, meta: undefined };
}

/** Parses $natural, which sorts documents in input order or in reverse input order. */
function naturalPart(value: BsonValue, spec: BsonDocument): Part {
  if (spec.size > 1) {
    const shown = formatValueForError(spec);
    throw mqlError("BadValue", `Cannot include '$natural' in compound sort: ${shown}`);
  }
  const direction = isWholeNumber(value) ? truncateToInt64(value) : undefined;
  if (direction !== 1n && direction !== -1n) {
    throw mqlError("BadValue", "$natural sort cannot be set to a value other than -1 or 1.");
  }
  let count = 0;
  return {
    field: { path: "$natural", isDescending: direction < 0n },
    meta: () => count++,
  };
}

/**
 * Parses a $meta sort field. The best match sorts first: the highest score or the shortest
 * distance.
 */
function metaPart(argument: BsonDocument, context: MetaOperatorContext): Part {
  const [[operator, name] = ["", null]] = argument;
  if (operator !== "$meta") {
    throw mqlError(17312, "$meta is the only expression supported by $sort right now");
  }
  if (argument.size > 1) {
    throw mqlError("FailedToParse", "Cannot have additional keys in a $meta sort specification");
  }
  if (!isMetaOperatorKeyword(name))
    throw mqlError(31138, `Illegal $meta sort: ${formatFieldForError("$meta", name)}`);
  const field = { path: `$meta.${String(name)}`, isDescending: name !== "geoNearDistance" };
  return { field, meta: createMetadataGetter(name, context) };
}
