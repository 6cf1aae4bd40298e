/** A projection that is ready to be applied to documents. */
export interface Projection {
  /**
   * Whether the projection evaluates expressions or many conditions, in which case apply() may need
   * to yield to the event loop.
   */
  readonly mayBeSlow: boolean;
  /** Returns the projected document. Fields keep their original order. */
  apply(document: Buffer): Buffer;
}
