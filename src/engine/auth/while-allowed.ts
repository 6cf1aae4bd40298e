/** Ends an open stream when the permission to read it is revoked. */

export interface RevocablePermission {
  /** Throws if the caller may no longer read the stream. */
  check(): void;
  /**
   * Calls `listener` whenever check() may have a new result. Returns a function that unsubscribes.
   */
  onChange(listener: () => void): () => void;
}

/**
 * Wraps an iterator so that `check` runs before each item and after each permission change. If
 * `check` throws, the iteration fails immediately with that error.
 */
export function iterateWhileAllowed<T>(
  items: AsyncIterableIterator<T>,
  { check, onChange }: RevocablePermission,
): AsyncIterableIterator<T> {
  let refusal: { readonly error: unknown } | undefined;
  const forget = onChange(() => {
    try {
      if (refusal === undefined) check();
    } catch (error) {
      refusal = { error };
      void items.return?.();
    }
  });
  return {
    async next() {
      const item = await items.next();
      if (refusal === undefined && item.done !== true) check();
      if (item.done === true || refusal !== undefined) forget();
      if (refusal !== undefined) throw refusal.error;
      return item;
    },
    async return(value) {
      forget();
      return (await items.return?.(value)) ?? { done: true, value };
    },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}
