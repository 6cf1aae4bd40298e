/** An expression of aggregations that is ready to be evaluated. */
import type { BsonValue } from "../../bson/types.ts";
import type { MqlDocument } from "../mql-document.ts";

export interface Expression {
  /**
   * The value for a document; undefined: it is missing. `variables` are those of the query and of
   * operators around it, by name without "$$". What $meta reads is among them, as "meta.textScore".
   */
  evaluate(document: MqlDocument, variables?: Variables): BsonValue | undefined;
  /** Of a path: the length of its array, if that is known without decoding the elements. */
  readonly lengthIn?: ((document: MqlDocument) => number | undefined) | undefined;
  /** The value does not depend on the document. */
  readonly isConstant: boolean;
  /** The value is there without any work: it is a literal or a variable. */
  readonly isImmediate?: boolean;
  /** Fields at the top of the document that it reads; undefined: perhaps all. */
  readonly fields: ReadonlySet<string> | undefined;
}

export type Variables = ReadonlyMap<string, BsonValue | undefined>;
