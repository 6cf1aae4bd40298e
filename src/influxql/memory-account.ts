/**
 * Accounts for the memory of a query. Memory is reserved before it is used, so that a query that
 * would exceed the limit is rejected.
 */
export interface MemoryAccount {
  /** Reserves memory. Throws TOO_LARGE if the total of all queries would exceed the limit. */
  hold(bytes: number): void;
  /** Releases previously reserved memory. */
  release(bytes: number): void;
}

/** A memory account that enforces no limit. */
export const unlimitedMemoryAccount: MemoryAccount = { hold: () => {}, release: () => {} };

/**
 * Tracks the memory of one phase of a query, so that end() can release all of it at once. Later
 * calls, such as those from nested scopes, are ignored.
 */
export class ScopedMemoryAccount implements MemoryAccount {
  readonly #parent: MemoryAccount;
  #bytes = 0;
  #isOver = false;

  constructor(whole: MemoryAccount) {
    this.#parent = whole;
  }

  hold(bytes: number): void {
    if (this.#isOver) return;
    this.#parent.hold(bytes);
    this.#bytes += bytes;
  }

  release(bytes: number): void {
    if (this.#isOver) return;
    this.#parent.release(bytes);
    this.#bytes -= bytes;
  }

  end(): void {
    this.release(this.#bytes);
    this.#isOver = true;
  }
}
