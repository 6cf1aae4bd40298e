/** Ensures that _id is the first field of a stored document and that updates do not change it. */
import { areEqual } from "../../bson/compare.ts";
import { findElement, readValue } from "../../bson/read.ts";
import type { ElementCursor } from "../../bson/read.ts";
import { bsonTypes } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { buildBsonDocument } from "../../bson/write.ts";
import { mqlError } from "../mql-error.ts";
import { formatFieldForError } from "../format-value-for-error.ts";
import { checkId } from "./check-document.ts";
import { checkUpdatedSize } from "./patched-document.ts";

const idName = Buffer.from("_id");
/** The name of the first field follows the document's length and the field's type. */
const FIRST_NAME_AT = 5;

/** Returns the document with _id as its first field, generating an _id if it has none. */
export function withIdFirst(document: Buffer, newId: () => BsonValue): Buffer {
  const id = findElement(document, 0, idName);
  if (id === undefined) {
    const value = newId();
    checkId(value);
    return checked(
      buildBsonDocument((writer) => {
        writer.field("_id", value);
        writer.elements(document, 4, document.length - 1);
      }),
    );
  }
  checkId(readValue(id));
  return checked(id.nameAt === FIRST_NAME_AT ? document : joined(id, document));
}

/** Returns `after` with the _id of `before`. Throws if `after` has a different _id. */
export function withIdOf(before: Buffer, after: Buffer): Buffer {
  const id = findElement(before, 0, idName);
  const other = findElement(after, 0, idName);
  if (other?.type === bsonTypes.array) {
    const message =
      "After applying the update to the document, the (immutable) field '_id' was found to be an " +
      "array or array descendant.";
    throw mqlError("NotSingleValueField", message);
  }
  if (id === undefined) return checked(after);
  if (other !== undefined && !areEqual(readValue(id), readValue(other))) {
    const message =
      "After applying the update, the (immutable) field '_id' was found to have been altered to " +
      formatFieldForError("_id", readValue(other));
    throw mqlError("ImmutableField", message);
  }
  return checked(joined(id, after));
}

/** Encodes `id` followed by all other fields of the document. */
function joined(id: ElementCursor, document: Buffer): Buffer {
  const other = findElement(document, 0, idName);
  return buildBsonDocument((writer) => {
    writer.element(id);
    writer.elements(document, 4, other === undefined ? 4 : other.nameAt - 1);
    writer.elements(document, other?.end ?? 4, document.length - 1);
  });
}

function checked(document: Buffer): Buffer {
  checkUpdatedSize(document.length);
  return document;
}
