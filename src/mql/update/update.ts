/** An update that is ready to be applied to documents. */
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import type { PathParts } from "./described-path.ts";

/** What an update did to a document, as change streams tell it. */
export interface UpdateDescription {
  /** By dotted path. */
  readonly updatedFields: BsonDocument;
  readonly removedFields: readonly string[];
  readonly truncatedArrays: readonly { readonly field: string; readonly newSize: number }[];
  /** The parts of those paths above that can be read in several ways; absent: there are none. */
  readonly ambiguousPaths?: ReadonlyMap<string, PathParts>;
}

export interface ChangedDocument {
  readonly document: Buffer;
  /** Undefined: the document was replaced. */
  readonly description: UpdateDescription | undefined;
}

export interface Update {
  /** It is a pipeline, so apply() may need pauses. */
  readonly hasExpressions?: boolean;
  /** The document as it is after the update; undefined: nothing changes. */
  readonly apply: (document: Buffer) => ChangedDocument | undefined;
  /** The document that an upsert inserts. `newId` makes an _id if neither filter nor update do. */
  insert(newId: () => BsonValue): Buffer;
}
