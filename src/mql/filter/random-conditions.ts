/**
 * Finds and removes the conditions of a filter that use $rand or $sampleRate. A long write checks
 * its filter again before it changes a document. If that drew new random numbers, a sample of half
 * of the documents would change only a quarter.
 */
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";

/** Returns whether a condition or expression uses $rand or $sampleRate. */
export function isRandom(value: BsonValue): boolean {
  if (isArray(value)) return value.some(isRandom);
  if (!isDocument(value) || value.has("$literal")) return false;
  return value.has("$rand") || value.has("$sampleRate") || [...value.values()].some(isRandom);
}

/**
 * Returns a filter for the documents that `filter` could match, or `filter` itself if it has no
 * random condition.
 */
export function withoutRandomConditions(filter: BsonDocument): BsonDocument {
  let rest: Map<string, BsonValue> | undefined;
  for (const [name, value] of filter) {
    const kept = fixedPartOf(name, value);
    if (kept === value) continue;
    rest ??= new Map(filter);
    if (kept === undefined) rest.delete(name);
    else rest.set(name, kept);
  }
  return rest ?? filter;
}

/** Returns undefined if nothing is left of the operator's argument. */
function fixedPartOf(name: string, value: BsonValue): BsonValue | undefined {
  if (name === "$sampleRate") return undefined;
  if (name === "$expr") return withoutRandomOperands(value);
  if (!isArray(value) || (name !== "$and" && name !== "$or" && name !== "$nor")) return value;
  const branches = value.map((each) => (isDocument(each) ? withoutRandomConditions(each) : each));
  const fixed = value.filter((each, at) => each === branches[at]);
  if (fixed.length === value.length) return value;
  if (name !== "$nor") return branches;
  return fixed.length > 0 ? fixed : undefined;
}

function withoutRandomOperands(expression: BsonValue): BsonValue {
  if (!isRandom(expression)) return expression;
  const [name, operands] = (isDocument(expression) ? [...expression][0] : undefined) ?? [];
  if ((name !== "$and" && name !== "$or") || operands === undefined || !isArray(operands))
    return true;
  return new Map([[name, operands.map(withoutRandomOperands)]]);
}
