/**
 * Finds the array element that made a document match, which "$" refers to in updates and
 * projections. It is the first element that satisfies all of the filter's conditions on the array's
 * elements. One branch of an $or is enough.
 */
import { isArray, isDocument } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import type { Collation } from "../../../mql/collation.ts";
import { compileFilter } from "../../../mql/filter/compile-filter.ts";
import { isQueryOperatorName } from "./bucket-filter.ts";

/** The field name under which an element is wrapped in a document for matching. */
const element = "e";

/** Returns the index of the first matching element, or undefined if none matches. */
export type MatchingElementFinder = (elements: BsonArray) => number | undefined;

/**
 * Compiles a finder for the array at `path`. Returns undefined if the filter has no condition on
 * its elements.
 */
export function compileMatchingElementFinder(
  filter: BsonDocument,
  path: string,
  collation?: Collation,
): MatchingElementFinder | undefined {
  const about = elementConditions(filter, path);
  if (about === undefined) return undefined;
  const compiled = compileFilter(about, { now: 0, collation });
  return (elements) => {
    const at = elements.findIndex((each) => {
      return compiled.matches(encodeDocument(new Map([[element, each]])));
    });
    return at < 0 ? undefined : at;
  };
}

/** Extracts the filter's conditions on the array's elements, as a filter on a single element. */
function elementConditions(filter: BsonDocument, path: string): BsonDocument | undefined {
  const parts: BsonDocument[] = [];
  for (const [name, value] of filter) {
    if (name === "$and" || name === "$or") {
      const inner = (isArray(value) ? value : [])
        .filter(isDocument)
        .map((each) => elementConditions(each, path))
        .filter((each) => each !== undefined);
      if (inner.length > 0) parts.push(new Map([[name, inner]]));
    } else if (name === path) {
      parts.push(...onElement(value));
    } else if (name.startsWith(`${path}.`)) {
      parts.push(new Map([[element + name.slice(path.length), value]]));
    }
  }
  return parts.length === 0 ? undefined : new Map([["$and", parts]]);
}

/** The operators that test the array as a whole rather than its elements. */
const aboutArray: ReadonlySet<string> = new Set(["$size", "$exists", "$type"]);

/** Converts a condition on an array to filters on a single element. */
function onElement(condition: BsonValue): readonly BsonDocument[] {
  if (!isDocument(condition) || !isOperatorDocument(condition)) {
    return [new Map([[element, condition]])];
  }
  const plain = new Map<string, BsonValue>();
  const parts: BsonDocument[] = [];
  for (const [name, value] of condition) {
    if (name === "$elemMatch" && isDocument(value)) parts.push(...inElement(value));
    else if (name === "$all") plain.set("$in", value);
    else if (!aboutArray.has(name)) plain.set(name, value);
  }
  return plain.size === 0 ? parts : [...parts, new Map([[element, plain]])];
}

/**
 * Converts the operand of $elemMatch, which tests either an element's fields or the element itself.
 */
function inElement(filter: BsonDocument): readonly BsonDocument[] {
  const isValue = isOperatorDocument(filter) && !/^\$(?:and|or|nor)$/.test(firstName(filter));
  return isValue ? [new Map([[element, filter]])] : [withPrefix(filter)];
}

function withPrefix(filter: BsonDocument): BsonDocument {
  return new Map(
    Array.from(filter, ([name, value]): [string, BsonValue] => {
      if (!name.startsWith("$")) return [`${element}.${name}`, value];
      return [name, isArray(value) ? value.filter(isDocument).map(withPrefix) : value];
    }),
  );
}

function firstName(document: BsonDocument): string {
  return document.keys().next().value ?? "";
}

function isOperatorDocument(document: BsonDocument): boolean {
  return isQueryOperatorName(firstName(document));
}
