/** The interface of a compiled aggregation expression. */
import type { BsonValue } from "../../bson/types.ts";
import type { MqlDocument } from "../mql-document.ts";

export interface Expression {
  /**
   * Returns the expression's value for a document, or undefined if the value is missing.
   * `variables` holds the variables of the query and of enclosing operators, by name without "$$".
   * It also holds the metadata for $meta, under names such as "meta.textScore".
   */
  evaluate(document: MqlDocument, variables?: Variables): BsonValue | undefined;
  /**
   * Returns the length of the array at a field path, if it can be found without decoding the
   * elements.
   */
  readonly lengthIn?: ((document: MqlDocument) => number | undefined) | undefined;
  /** Whether the value is independent of the document. */
  readonly isConstant: boolean;
  /** Whether the expression is a literal or a variable, which takes no work to evaluate. */
  readonly isImmediate?: boolean;
  /** The top-level fields that the expression reads, or undefined if it may read any field. */
  readonly fields: ReadonlySet<string> | undefined;
}

export type Variables = ReadonlyMap<string, BsonValue | undefined>;
