/** Compares documents with those that a collection has under the same _id. */
import { MongoServerError } from "mongodb";
import type { Collection, Document } from "mongodb";
import { readDocument, readField } from "../../bson/read.ts";
import { encodeDocument } from "../../bson/write.ts";
import { documentIdKey } from "../../models/documents/bucket-writer.ts";
import { documentDigest } from "./document-digest.ts";
import { asRawCursor, toDriverDocument } from "./driver-document.ts";

const UNAUTHORIZED = 13;

export interface DocumentComparison {
  /** The documents whose _id is not in the collection. */
  readonly missing: readonly Buffer[];
  readonly same: readonly Buffer[];
  readonly different: readonly Buffer[];
}

/**
 * Compares the documents, which must each have an _id. Returns undefined if the user may not read
 * the collection.
 */
export async function compareWithStored(
  collection: Collection,
  documents: readonly Buffer[],
): Promise<DocumentComparison | undefined> {
  const ids = documents.map((document) => {
    const onlyId = encodeDocument(new Map([["_id", readField(document, "_id") ?? null]]));
    return toDriverDocument(onlyId).get("_id");
  });
  const byId = new Map<string, Buffer[]>();
  for (const document of documents) {
    const id = documentIdKey(document);
    byId.set(id, [...(byId.get(id) ?? []), document]);
  }
  const same: Buffer[] = [];
  const different: Buffer[] = [];
  const filter: Document = { _id: { $in: ids } };
  try {
    for await (const stored of asRawCursor(collection.find(filter, { raw: true }))) {
      for (const own of byId.get(documentIdKey(stored)) ?? []) {
        (isSame(own, stored) ? same : different).push(own);
      }
      byId.delete(documentIdKey(stored));
    }
  } catch (error) {
    if (error instanceof MongoServerError && error.code === UNAUTHORIZED) return undefined;
    throw error;
  }
  return { missing: [...byId.values()].flat(), same, different };
}

function isSame(a: Buffer, b: Buffer): boolean {
  return a.equals(b) || documentDigest(readDocument(a)) === documentDigest(readDocument(b));
}
