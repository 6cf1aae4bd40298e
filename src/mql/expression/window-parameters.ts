/** Validates the arguments of $setWindowFields functions. */
import { isDocument, typeNameOfValue } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";

/**
 * Returns the parameters of a window function. Throws FailedToParse unless the argument is a
 * document with only `known` fields.
 */
export function parseWindowParameters(
  name: string,
  argument: BsonValue,
  known: readonly string[],
): ReadonlyMap<string, BsonValue> {
  if (!isDocument(argument)) {
    const text = `Argument to ${name} must be an object, but is`;
    throw mqlError("FailedToParse", `${text} ${typeNameOfValue(argument)}`);
  }
  for (const each of argument.keys()) {
    if (known.includes(each)) continue;
    throw mqlError("FailedToParse", `${name} got unexpected argument: ${each}`);
  }
  return argument;
}
