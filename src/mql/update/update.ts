/** An update that is ready to be applied to documents. */
import type { RawValue } from "../../bson/read.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import type { Pausable } from "../steps.ts";
import type { PathSegments } from "./described-path.ts";

/** The changes that an update made to a document, as change streams report them. */
export interface UpdateDescription {
  /** The new values, keyed by dotted path. */
  readonly updatedFields: BsonDocument;
  /**
   * The same values in encoded form. It is present if they are large, and reading
   * `updatedFields` then decodes them.
   */
  readonly rawFields?: ReadonlyMap<string, RawValue>;
  readonly removedFields: readonly string[];
  readonly truncatedArrays: readonly { readonly field: string; readonly newSize: number }[];
  /**
   * The components of each reported path whose dotted form is ambiguous. It is omitted if there are
   * no such paths.
   */
  readonly ambiguousPaths?: ReadonlyMap<string, PathSegments> | undefined;
}

export interface ChangedDocument {
  readonly document: Buffer;
  /** The description of the changes, or undefined if the document was replaced. */
  readonly description: UpdateDescription | undefined;
}

export interface CompiledUpdate {
  /**
   * Whether the update is a pipeline, in which case apply() may need to yield to the event loop.
   */
  readonly hasExpressions?: boolean;
  /** Whether finding the element for "$" can take long. Only applyInSteps() pauses in it. */
  readonly hasSlowPosition?: boolean;
  /** Returns the updated document, or undefined if nothing changes. */
  readonly apply: (document: Buffer) => ChangedDocument | undefined;
  /** Works like apply(), but can pause. Only an update with operators has it. */
  readonly applyInSteps?: (document: Buffer) => Pausable<ChangedDocument | undefined>;
  /**
   * Returns the document that an upsert inserts. `newId` generates an _id if neither the filter nor
   * the update provides one.
   */
  insert(newId: () => BsonValue): Buffer;
}
