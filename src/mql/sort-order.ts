/** The order that a sort asks for. */
import type { BsonValue } from "../bson/types.ts";
import type { MqlDocument } from "./mql-document.ts";

export interface SortField {
  /** "$meta.textScore" and the like for what is no field: no index has such a path. */
  readonly path: string;
  readonly isDescending: boolean;
}

/** What documents are sorted by: only SortOrder knows what its values mean. */
export type SortKey = readonly (BsonValue | undefined)[];

export interface SortOrder {
  readonly fields: readonly SortField[];
  /**
   * An array has its smallest element for an ascending field, its largest for a descending one.
   * It can be interrupted; see pauses.ts.
   */
  readonly keyOf: (document: MqlDocument) => SortKey;
  compare(a: SortKey, b: SortKey): number;
  /** A key as bytes that have its order; absent: a collation or $meta decides the order. */
  readonly bytesOf?: ((key: SortKey) => string) | undefined;
}
