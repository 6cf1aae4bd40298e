/** A projection that is ready to be applied to documents. */
export interface Projection {
  /**
   * Whether the projection evaluates expressions, in which case apply() may need to yield to the
   * event loop.
   */
  readonly hasExpressions: boolean;
  /** Returns the projected document. Fields keep their original order. */
  apply(document: Buffer): Buffer;
}
