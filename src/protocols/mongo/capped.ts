/** Parses the options of capped collections, which models/documents/capped.ts enforces. */
import { bsonDocumentFromFields } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import type { BucketOptions } from "../../engine/documents/documents-api.ts";
import { parseCappedLimits } from "../../models/documents/capped.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { FieldReader } from "./request/fields.ts";

/**
 * Returns the capped-collection options of a create command, or undefined if the collection is not
 * capped.
 */
export function parseCappedOptions(args: FieldReader): BsonDocument | undefined {
  const size = args.count("size");
  const max = args.count("max");
  if (args.flag("capped") === true) {
    if (size !== undefined && size > 0) return bsonDocumentFromFields({ capped: true, size, max });
    throw mqlError("InvalidOptions", "the 'size' field is required when 'capped' is true");
  }
  if (size === undefined && max === undefined) return undefined;
  const text = "the 'capped' field needs to be true when either the 'size' or 'max' fields are";
  throw mqlError("InvalidOptions", `${text} present`);
}

/** The limits that collMod changes. They apply from the next insert on. */
export function parseCappedLimitChanges(options: BucketOptions, args: FieldReader): BsonDocument {
  const size = args.count("cappedSize");
  const max = args.count("cappedMax");
  const changed = bsonDocumentFromFields({ size, max });
  if (changed.size > 0 && parseCappedLimits(options) === undefined) {
    throw mqlError("InvalidOptions", "Collection must be capped to set cappedSize or cappedMax");
  }
  if (size === 0) throw mqlError("BadValue", "Field 'cappedSize' must be at least 1: got 0");
  return changed;
}
