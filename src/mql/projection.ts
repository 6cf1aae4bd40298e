/** A projection that is ready to be applied to documents. */
export interface Projection {
  /** It evaluates expressions, so apply() may need pauses. */
  readonly hasExpressions: boolean;
  /** Fields keep the order that they have in the document. */
  apply(document: Buffer): Buffer;
}
