/** Work that a write can do in time slices just before it is applied, usually on a WriteDraft. */
export interface CommitPreparation {
  /** Whether the write is large enough to be worth preparing. */
  readonly isNeeded: boolean;
  /** Whether prepare() waits for no other writer, so that a cross-shard commit may run it. */
  readonly mayHoldLocks?: boolean;
  /** Whether it waits only with InteractiveTransaction.pause(), so that an exclusive commit may run it. */
  readonly keepsPriority?: boolean;
  prepare(): Promise<void>;
  /**
   * Repeats the work if others have made it useless. It is called in a sliced operation, just before
   * the commit runs again, and must wait only with InteractiveTransaction.pause().
   */
  refresh?(): Promise<void> | undefined;
  /** Called when the write has been applied, or never will be. */
  release(): void;
}
