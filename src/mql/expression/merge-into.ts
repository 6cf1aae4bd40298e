/** Merges documents for the $mergeObjects operator and accumulator. */
import { countCpuWork } from "../../base/work-meter.ts";
import { isDocument, typeNameOfValue } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { formatValueForError } from "../format-value-for-error.ts";
import { isNullish } from "./scope.ts";
import type { ValueOrMissing } from "./scope.ts";

/**
 * Copies the fields of `value` into `result`. Ignores null and missing values, and throws for other
 * non-documents.
 */
export function mergeDocumentFieldsInto(
  result: Map<string, BsonValue>,
  value: ValueOrMissing,
): void {
  if (isNullish(value)) return;
  if (!isDocument(value)) {
    const text = "$mergeObjects requires object inputs, but input";
    throw mqlError(
      40400,
      `${text} ${formatValueForError(value)} is of type ${typeNameOfValue(value)}`,
    );
  }
  countCpuWork(2 * value.size);
  for (const [name, field] of value) result.set(name, field);
}
