/** A filter that is ready to be applied to documents. */
import type { FilterNode } from "./filter-node.ts";

export interface Filter {
  readonly node: FilterNode;
  /** Returns whether the filter matches an encoded document. */
  readonly matches: (document: Buffer) => boolean;
  /**
   * Returns the index of the array element that made a document match, or undefined if no array was
   * involved. The positional operator "$" uses it. The document must match the filter.
   */
  positionIn(document: Buffer): number | undefined;
  /**
   * Computes {$meta: "textScore"} for a matching document. It is undefined if the filter has no
   * $text.
   */
  readonly textScore?: ((document: Buffer) => number) | undefined;
  /**
   * Computes the distance by which $near and $nearSphere sort documents, in the unit of
   * $maxDistance. It is undefined if the filter has neither operator.
   */
  readonly distance?: ((document: Buffer) => number | undefined) | undefined;
}
