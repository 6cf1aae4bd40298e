/**
 * Implements BUCKET projections, which differ from MongoDB's as follows:
 *
 *   "grades.$"        the first matching element; the first element if the filter has no condition
 *                     on the array; an empty array if no element matches
 *   {$slice: [s, n]}  accepts only integers, and n must be positive
 *
 * Projections with "$" are applied here, to whole documents. The engine applies all others.
 */
import { readDocument } from "../../../bson/read.ts";
import { isArray, isDocument, isInt32 } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import type { Collation } from "../../../mql/collation.ts";
import { compileProjection } from "../../../mql/compile-projection.ts";
import { ReplyError } from "../reply-error.ts";
import { compileMatchingElementFinder } from "./matched-element.ts";

export interface BucketProjection {
  /** The projection to pass to the engine. If undefined, the engine returns whole documents. */
  readonly spec: BsonDocument | undefined;
  /** Post-processes a document that the engine returned, if that is needed. */
  readonly apply: ((document: Buffer) => Buffer) | undefined;
  /** Applies the entire projection to an unprojected document. */
  whole(document: Buffer): Buffer;
}

export interface ProjectionQueryContext {
  /** The query's filter, in MongoDB's format. */
  readonly filter: BsonDocument;
  readonly collation?: Collation | undefined;
  /** The value of $$NOW. */
  readonly now: number;
}

const nothing: BucketProjection = {
  spec: undefined,
  apply: undefined,
  whole: (document) => document,
};

export function compileBucketProjection(
  spec: BsonDocument | undefined,
  { filter, collation, now }: ProjectionQueryContext,
): BucketProjection {
  if (spec === undefined || spec.size === 0) return nothing;
  for (const value of spec.values()) checkSlice(value);
  const positional = [...spec.keys()].filter((path) => /(?:^|\.)\$(?:\.|$)/.test(path));
  const [path] = positional;
  if (path === undefined) {
    const all = compileProjection(spec, { now });
    return { spec, apply: undefined, whole: (document) => all?.apply(document) ?? document };
  }
  checkPositional(spec, positional);
  const array = path.slice(0, -2);
  const findElement = compileMatchingElementFinder(filter, array, collation);
  const fields = Array.from(spec, ([name, value]): [string, BsonValue] => {
    return name === path ? [array, value] : [name, value];
  });
  const projection = compileProjection(new Map(fields), { now });
  const only = (value: BsonValue): BsonValue => {
    if (!isArray(value)) return value;
    const at = findElement === undefined ? 0 : findElement(value);
    return at === undefined ? [] : value.slice(at, at + 1);
  };
  const apply = (document: Buffer): Buffer => {
    const changed = encodeDocument(changedAt(readDocument(document), array.split("."), only));
    return projection?.apply(changed) ?? changed;
  };
  return { spec: undefined, apply, whole: apply };
}

function checkPositional(spec: BsonDocument, paths: readonly string[]): void {
  const [path = ""] = paths;
  if (paths.length > 1) throw new ReplyError("ERR Only one positional projection is allowed");
  if (!/^[^$]+\.\$$/.test(path)) {
    throw new ReplyError(`ERR Positional projection must be at the end of the path: '${path}'`);
  }
  const value = spec.get(path);
  if (value === 0 || value === false) {
    throw new ReplyError(`ERR Positional projection '${path}' must include the element`);
  }
  if ([...spec.values()].some((each) => isDocument(each) && each.has("$slice"))) {
    throw new ReplyError("ERR Positional projection cannot be combined with $slice");
  }
}

function checkSlice(value: BsonValue): void {
  if (!isDocument(value) || !value.has("$slice")) return;
  const slice = value.get("$slice");
  const numbers = isArray(slice) ? slice : [slice];
  const areWhole = numbers.every((each) => typeof each === "number" && isInt32(each));
  const isPair = !isArray(slice) || (slice.length === 2 && (slice[1] as number) > 0);
  if (areWhole && isPair) return;
  throw new ReplyError("ERR $slice must be a whole number, or [skip, limit] with a limit above 0");
}

/**
 * Returns a copy of the document with `change` applied at a path. Arrays along the path are
 * traversed element by element.
 */
function changedAt(
  document: BsonDocument,
  [name = "", ...rest]: readonly string[],
  change: (value: BsonValue) => BsonValue,
): BsonDocument {
  const value = document.get(name);
  if (value === undefined) return document;
  return new Map(document).set(name, rest.length === 0 ? change(value) : inner(value));

  function inner(nested: BsonValue): BsonValue {
    if (isDocument(nested)) return changedAt(nested, rest, change);
    return isArray(nested) ? nested.map(inner) : nested;
  }
}
