/**
 * Implements the projection operators that select array elements: $slice and the positional "$".
 */
import { isArray, isDocument } from "../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../bson/types.ts";
import { mqlError } from "./mql-error.ts";
import type { FieldPath } from "./pipeline/field-path.ts";
import type { SliceSpec } from "./projection-spec.ts";

/** Transforms the value of a top-level field at the remaining path `rest`. */
export type ArrayProjector = (value: BsonValue, rest: FieldPath) => BsonValue;

/** Returns a transformation that slices every array at the path. */
export function createSliceProjector({ skip, limit }: SliceSpec): ArrayProjector {
  const cut = (array: BsonArray): BsonArray => {
    if (skip === undefined) return limit < 0 ? array.slice(limit) : array.slice(0, limit);
    const start = skip < 0 ? Math.max(0, array.length + skip) : skip;
    return array.slice(start, start + limit);
  };
  const change: ArrayProjector = (value, rest) => {
    if (isArray(value)) {
      return rest.length === 0 ? cut(value) : value.map((each) => change(each, rest));
    }
    return isDocument(value) && rest.length > 0 ? changeField(value, rest, change) : value;
  };
  return change;
}

/**
 * Returns a transformation that keeps only the element at `index`. An undefined index means that
 * the filter matched no element.
 */
export function createPositionalProjector(index: number | undefined): ArrayProjector {
  const change: ArrayProjector = (value, rest) => {
    if (isArray(value)) {
      if (index === undefined) {
        const text = "positional operator '.$' couldn't find a matching element in the array";
        throw mqlError(51246, text);
      }
      const element = value[index];
      if (element !== undefined) return [element];
      throw mqlError(51247, "positional operator '.$' element mismatch");
    }
    return isDocument(value) && rest.length > 0 ? changeField(value, rest, change) : value;
  };
  return change;
}

function changeField(
  document: BsonDocument,
  [name = "", ...rest]: FieldPath,
  change: ArrayProjector,
): BsonDocument {
  const value = document.get(name);
  return value === undefined ? document : new Map(document).set(name, change(value, rest));
}
