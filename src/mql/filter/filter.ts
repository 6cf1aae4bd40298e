/** A filter that is ready to be applied to documents. */
import type { FilterNode } from "./filter-node.ts";

export interface Filter {
  readonly node: FilterNode;
  /** Whether it matches a document in BSON. */
  readonly matches: (document: Buffer) => boolean;
  /**
   * Which element of an array made a document match, for "$" in updates and projections: its index;
   * undefined: no array did. To be called for documents that match.
   */
  positionIn(document: Buffer): number | undefined;
  /** What {$meta: "textScore"} means for a document that matches; undefined: there is no $text. */
  readonly textScore?: ((document: Buffer) => number) | undefined;
  /**
   * With $near and $nearSphere the nearest documents come first: the distance of a document, in the
   * unit that the operator has for its limits. Undefined: the filter asks for no order.
   */
  readonly distance?: ((document: Buffer) => number | undefined) | undefined;
}
