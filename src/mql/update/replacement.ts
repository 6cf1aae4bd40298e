/** Updates that replace a document. */
import { bsonTypes, Timestamp } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { mqlError } from "../mql-error.ts";
import { checkNestingDepth, rejectDollarPrefixedFields } from "./check-document.ts";
import { findEncodedOperand } from "./encoded-operands.ts";
import { withIdFirst, withIdOf } from "./id-first.ts";
import { currentTimestamp } from "./operators/set.ts";
import type { UpdateContext } from "./update-context.ts";
import type { CompiledUpdate } from "./update.ts";
import { idFromFilter } from "./upsert-fields.ts";

/** Compiles an update that replaces all fields of a document except its _id. */
export function compileReplacement(fields: BsonDocument, context: UpdateContext): CompiledUpdate {
  if (context.arrayFilters !== undefined && context.arrayFilters.length > 0) {
    const message = "arrayFilters may not be specified for replacement-style updates";
    throw mqlError("FailedToParse", message);
  }
  const timed = withTimes(fields, context);
  const known = findEncodedOperand(timed);
  const wanted = known?.bytes.subarray(known.at, known.end) ?? encodeDocument(timed);
  checkNestingDepth({ bytes: wanted, type: bsonTypes.document, at: 0, end: wanted.length }, 0);
  return {
    apply: (document) => {
      // Reject names that start with "$" only when a document is replaced, because an upsert may
      // insert them.
      rejectDollarPrefixedFields([...fields.keys()]);
      const replaced = withIdOf(document, wanted);
      return replaced.equals(document) ? undefined : { document: replaced, description: undefined };
    },
    insert: (newId) => {
      const id = idFromFilter(context.filter.node);
      const found = encodeDocument(new Map(id === undefined ? [] : [["_id", id]]));
      return withIdFirst(withIdOf(found, wanted), newId);
    },
  };
}

/** Replaces each top-level Timestamp(0, 0) with the current timestamp. */
function withTimes(fields: BsonDocument, context: UpdateContext): BsonDocument {
  let timed: Map<string, BsonValue> | undefined;
  for (const [name, value] of fields) {
    const isEmpty = value instanceof Timestamp && value.seconds === 0 && value.increment === 0;
    if (isEmpty && name !== "_id") (timed ??= new Map(fields)).set(name, currentTimestamp(context));
  }
  return timed ?? fields;
}
