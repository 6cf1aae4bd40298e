/** The two forms of a document in a pipeline: encoded BSON as it is stored, or a decoded Map. */
import { findElement, readDocument, readValue } from "../bson/read.ts";
import type { BsonDocument, BsonValue } from "../bson/types.ts";
import { encodeDocument } from "../bson/write.ts";

export type MqlDocument = Buffer | BsonDocument;

/** Returns whether a document is decoded rather than BSON. */
export function isDecoded(document: MqlDocument): document is BsonDocument {
  return !Buffer.isBuffer(document);
}

/** Returns the value of a top-level field. */
export function topLevelValue(document: MqlDocument, name: string): BsonValue | undefined {
  if (isDecoded(document)) return document.get(name);
  const found = findElement(document, 0, Buffer.from(name, "utf8"));
  return found === undefined ? undefined : readValue(found);
}

export function toEncodedDocument(document: MqlDocument): Buffer {
  return isDecoded(document) ? encodeDocument(document) : document;
}

export function toDecodedDocument(document: MqlDocument): BsonDocument {
  return isDecoded(document) ? document : readDocument(document);
}
