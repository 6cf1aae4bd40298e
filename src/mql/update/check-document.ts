/** Validates the nesting depth, field names and _id of a document before it is stored. */
import { BSON_DEPTH_MAX, ElementCursor, int32At } from "../../bson/read.ts";
import type { RawValue } from "../../bson/read.ts";
import { bsonTypes, isDocument, typeNameOfValue } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";

/** The fewest bytes that a level of nesting takes: a type, an empty name, and a document. */
const LEVEL_BYTES = 7;

/** Throws if a value would be nested too deeply; fields of the document itself have the depth 1. */
export function checkNestingDepth({ bytes, type, at, end }: RawValue, depth: number): void {
  const isScope = type === bsonTypes.codeWithScope;
  if (type !== bsonTypes.document && type !== bsonTypes.array && !isScope) return;
  if (depth >= BSON_DEPTH_MAX) {
    throw mqlError("Overflow", `Document exceeds maximum nesting depth of ${BSON_DEPTH_MAX}`);
  }
  if (depth + (end - at) / LEVEL_BYTES < BSON_DEPTH_MAX) return;
  const elements = new ElementCursor(bytes, isScope ? at + 8 + int32At(bytes, at + 4) : at);
  while (elements.next()) checkNestingDepth(elements, depth + 1);
}

const references = new Set(["$ref", "$id", "$db"]);

/** Throws if a top-level field name starts with "$", unless it belongs to a well-formed DBRef. */
export function rejectDollarPrefixedFields(names: readonly string[]): void {
  for (const [at, name] of names.entries()) {
    if (!name.startsWith("$")) continue;
    if (!references.has(name)) throw refusedName(name);
    const before = name === "$id" ? "$ref" : "$id";
    if (name !== "$ref" && names[at - 1] !== before) {
      const message = `Found ${name} field without a ${before} before it, which is invalid.`;
      throw mqlError("InvalidDBRef", message);
    }
    if (name === "$ref" && names[at + 1] !== "$id") {
      throw mqlError("InvalidDBRef", "The DBRef $ref field must be followed by a $id field");
    }
  }
}

function refusedName(name: string, path = name): Error {
  const message =
    `The dollar ($) prefixed field '${name}' in '${path}' is not allowed in the context of an ` +
    "update's replacement document. Consider using an aggregation pipeline with $replaceWith.";
  return mqlError("DollarPrefixedFieldName", message);
}

/** Throws if a value is not allowed as an _id. */
export function checkId(id: BsonValue): void {
  const type = typeNameOfValue(id);
  if (type === "array" || type === "regex" || type === "undefined") {
    throw mqlError("InvalidIdField", `The '_id' value cannot be of type ${type}`);
  }
  if (!isDocument(id)) return;
  for (const name of id.keys()) {
    if (name.startsWith("$") && !references.has(name)) throw refusedName(name, `_id.${name}`);
  }
}
