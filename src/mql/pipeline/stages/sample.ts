/** Implements $sample, which selects documents at random. */
import { toDouble } from "../../../bson/arithmetic.ts";
import { isDocument, isNumeric } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import { sortDocuments } from "../../sort-documents.ts";
import type { SortOrder } from "../../sort-order.ts";
import type { Stage, StageContext } from "../stage.ts";
import { noFields } from "../stage.ts";

export function compileSample(argument: BsonValue, context: StageContext): Stage {
  const size = parseSampleSize(argument);
  const { random } = context;
  if (random === undefined) throw mqlError("IllegalOperation", "$sample is not allowed here");
  // Sorting by a random key gives each document the same chance, and lets a large sample spill to
  // disk.
  const order: SortOrder = {
    fields: [],
    keyOf: () => [random()],
    compare: (a, b) => (a[0] as number) - (b[0] as number),
  };
  return {
    fields: noFields,
    run: (documents) => sortDocuments(documents, order, { count: size, memory: context.memory }),
  };
}

export function parseSampleSize(argument: BsonValue): number {
  if (!isDocument(argument)) {
    throw mqlError(28745, "the $sample stage specification must be an object");
  }
  for (const name of argument.keys()) {
    if (name !== "size") throw mqlError(28748, `unrecognized option to $sample: ${name}`);
  }
  const size = argument.get("size");
  if (size === undefined) throw mqlError(28749, "$sample stage must specify a size");
  if (!isNumeric(size)) throw mqlError(28746, "size argument to $sample must be a number");
  const count = Math.trunc(toDouble(size));
  if (count > 0) return count;
  throw mqlError(28747, "size argument to $sample must be a positive integer");
}
