/**
 * Parses the arrayFilters of an update: conditions on array elements, which paths refer to as
 * "$[name]".
 */
import { isDocument, typeNameOfValue } from "../../bson/types.ts";
import type { BsonArray, BsonDocument } from "../../bson/types.ts";
import { buildBsonDocument } from "../../bson/write.ts";
import { isCronosError } from "../../base/errors.ts";
import { compileFilterNode } from "../filter/compile-filter.ts";
import type { FilterNode } from "../filter/filter-node.ts";
import { parseFilter } from "../filter/parse-filter.ts";
import { mongoCodeOf, mqlError } from "../mql-error.ts";
import type { QueryContext } from "../query-context.ts";
import type { ArrayFilters, ArrayElementPredicate } from "./update-tree.ts";

export function parseArrayFilters(filters: BsonArray, context: QueryContext): ArrayFilters {
  const tests = new Map<string, ArrayElementPredicate>();
  for (const [at, filter] of filters.entries()) {
    if (!isDocument(filter)) {
      const message =
        `BSON field 'update.updates.arrayFilters.${at}' is the wrong type '${typeNameOfValue(filter)}', ` +
        "expected type 'object'";
      throw mqlError("TypeMismatch", message);
    }
    const { name, test } = parseArrayFilter(filter, context);
    if (tests.has(name)) {
      const message = `Found multiple array filters with the same top-level field name ${name}`;
      throw mqlError("FailedToParse", message);
    }
    tests.set(name, test);
  }
  return tests;
}

function parseArrayFilter(
  filter: BsonDocument,
  context: QueryContext,
): { readonly name: string; readonly test: ArrayElementPredicate } {
  let name: string | undefined;
  let test: ArrayElementPredicate;
  try {
    const node = parseFilter(filter);
    name = fieldOf(node);
    const compiled = compileFilterNode(node, context);
    const field = name ?? "";
    test = (element) => {
      return compiled.matches(buildBsonDocument((writer) => writer.rawField(field, element)));
    };
  } catch (error) {
    const code = mongoCodeOf(error);
    if (code === undefined || !isCronosError(error)) throw error;
    throw mqlError(code, `Error parsing array filter :: caused by :: ${error.message}`);
  }
  if (name !== undefined) return { name, test };
  const message = "Cannot use an expression without a top-level field name in arrayFilters";
  throw mqlError("FailedToParse", message);
}

/**
 * Returns the identifier of an array filter, which is its only top-level field, or undefined if it
 * has none.
 */
function fieldOf(node: FilterNode): string | undefined {
  const names = new Set(fieldsOf(node));
  const [name, other] = names;
  if (name === undefined) return undefined;
  if (other !== undefined) {
    const message = `Expected a single top-level field name, found '${name}' and '${other}'`;
    throw mqlError("FailedToParse", message);
  }
  if (/^[a-z][a-zA-Z0-9]*$/.test(name)) return name;
  const message =
    "The top-level field name must be an alphanumeric string beginning with a lowercase letter, " +
    `found '${name}'`;
  throw mqlError("BadValue", message);
}

function fieldsOf(node: FilterNode): readonly string[] {
  switch (node.kind) {
    case "and":
    case "or":
    case "nor":
      return node.filters.flatMap(fieldsOf);
    case "not":
      return fieldsOf(node.filter);
    case "expression":
      throw mqlError(224, "$expr is not allowed in this context");
    case "script":
      throw mqlError(224, "$where is not allowed in this context");
    case "schema":
      throw mqlError(224, "$jsonSchema is not allowed in this context");
    case "text":
      throw mqlError(224, "$text is not allowed in this context");
    default: {
      const [name = ""] = "path" in node ? node.path.split(".") : [];
      return "path" in node ? [name] : [];
    }
  }
}
