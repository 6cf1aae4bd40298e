/** The interface of a compiled sort specification. */
import type { BsonValue } from "../bson/types.ts";
import type { MqlDocument } from "./mql-document.ts";

export interface SortField {
  /**
   * The dotted path. A $meta sort uses a pseudo-path such as "$meta.textScore", which no index can
   * match.
   */
  readonly path: string;
  readonly isDescending: boolean;
}

/**
 * The sort key of a document. Its values are opaque to everything but the SortOrder that built it.
 */
export type SortKey = readonly (BsonValue | undefined)[];

export interface SortOrder {
  readonly fields: readonly SortField[];
  /**
   * Returns a document's sort key. An array contributes its smallest element to an ascending field,
   * and its largest to a descending field. The call can be interrupted; see pauses.ts.
   */
  readonly keyOf: (document: MqlDocument) => SortKey;
  compare(a: SortKey, b: SortKey): number;
  /**
   * Encodes a key as an order-preserving byte string. It is absent if the order involves a
   * collation or $meta.
   */
  readonly bytesOf?: ((key: SortKey) => string) | undefined;
}
