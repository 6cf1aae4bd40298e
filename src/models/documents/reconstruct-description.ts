/**
 * Describes an update of which only the two documents are known. Changes that were not watched
 * when they happened have no description, because few of them are ever read.
 */
import { ElementCursor, readValue } from "../../bson/read.ts";
import type { BsonValue } from "../../bson/types.ts";
import { describeDifference } from "../../mql/update/describe-difference.ts";
import type { UpdateDescription } from "../../mql/update/update.ts";

export function reconstructDescription(before: Buffer, after: Buffer): UpdateDescription {
  const described = describeDifference(before, after);
  if (described !== undefined) return described;
  const old = new Map<string, Buffer>();
  const valueOf = (field: ElementCursor): Buffer =>
    field.bytes.subarray(field.nameAt - 1, field.end);
  for (const field = new ElementCursor(before); field.next();) old.set(field.name, valueOf(field));
  const updatedFields = new Map<string, BsonValue>();
  for (const field = new ElementCursor(after); field.next();) {
    const { name } = field;
    if (old.get(name)?.equals(valueOf(field)) !== true) updatedFields.set(name, readValue(field));
    old.delete(name);
  }
  return { updatedFields, removedFields: [...old.keys()], truncatedArrays: [] };
}
