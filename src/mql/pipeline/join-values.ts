/** Extracts the values on which $lookup and $graphLookup join documents. */
import { findElement } from "../../bson/read.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import type { FilterNode } from "../filter/filter-node.ts";
import { LARGE_VALUE_BYTES, decodeValueInSteps } from "../large-values.ts";
import { topLevelValue, isDecoded } from "../mql-document.ts";
import type { MqlDocument } from "../mql-document.ts";
import type { Pausable } from "../steps.ts";
import type { FieldPath } from "./field-path.ts";

/**
 * Returns all values at a path, traversing arrays. An array at the end contributes its elements,
 * and missing values are skipped.
 */
export function joinKeysAtPath(document: MqlDocument, [top = "", ...rest]: FieldPath): BsonValue[] {
  const values: BsonValue[] = [];
  collect(topLevelValue(document, top), rest, values);
  return values;
}

/** Works like joinKeysAtPath(), but decodes a large field while yielding to the event loop. */
export function* joinKeysAtPathInSteps(
  document: MqlDocument,
  path: FieldPath,
): Pausable<BsonValue[]> {
  if (isDecoded(document) || document.length <= LARGE_VALUE_BYTES)
    return joinKeysAtPath(document, path);
  const [top = "", ...rest] = path;
  const found = findElement(document, 0, Buffer.from(top, "utf8"));
  const values: BsonValue[] = [];
  if (found !== undefined) collect(yield* decodeValueInSteps(found), rest, values);
  return values;
}

function collect(start: BsonValue | undefined, path: FieldPath, into: BsonValue[]): void {
  let value = start;
  let depth = 0;
  // A numeric path component is an array index.
  while (isArray(value) && depth < path.length && isArrayIndex(path[depth] as string)) {
    value = value[Number(path[depth])];
    depth++;
  }
  const name = path[depth];
  if (name === undefined) {
    if (isArray(value)) for (const each of value) into.push(each);
    else if (value !== undefined) into.push(value);
    return;
  }
  const rest = path.slice(depth + 1);
  for (const each of isArray(value) ? value : [value]) {
    if (isDocument(each)) collect(each.get(name), rest, into);
  }
}

export function isArrayIndex(name: string): boolean {
  return /^(?:0|[1-9]\d*)$/.test(name);
}

/** Returns a filter that matches any of `values` at `path`. An empty list matches null. */
export function buildJoinFilter(path: string, values: readonly BsonValue[]): FilterNode {
  if (values.length > 1) return { kind: "in", path, values, regexes: [] };
  return { kind: "compare", path, operator: "eq", value: values[0] ?? null };
}
