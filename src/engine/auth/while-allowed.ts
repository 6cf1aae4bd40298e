/** Ends an open stream or a wait when the permission for it is revoked. */
import type { Account, UserStore } from "./user-store.ts";

export interface RevocablePermission {
  /** Throws if the caller may no longer read the stream. */
  check(): void;
  /**
   * Calls `listener` whenever check() may have a new result. Returns a function that unsubscribes.
   */
  onChange(listener: () => void): () => void;
}

/** Returns the permission that `check` tests, which depends only on the account's rules. */
export function permissionOfAccount(
  users: Pick<UserStore, "onChanges"> | undefined,
  account: Account | undefined,
  check: () => void,
): RevocablePermission {
  const onChange: RevocablePermission["onChange"] = (listener) =>
    users?.onChanges((changes) => {
      if (account !== undefined && changes.get(account.name)?.account === account) listener();
    }) ?? (() => {});
  return { check, onChange };
}

/** Calls `refuse` with the error if the permission is revoked. Returns a function that stops that. */
export function onRevoked(
  { check, onChange }: RevocablePermission,
  refuse: (error: unknown) => void,
): () => void {
  return onChange(() => {
    try {
      check();
    } catch (error) {
      refuse(error);
    }
  });
}

/**
 * Wraps an iterator so that `check` runs before each item and after each permission change. If
 * `check` throws, the iteration fails immediately with that error.
 */
export function iterateWhileAllowed<T>(
  items: AsyncIterableIterator<T>,
  permission: RevocablePermission,
): AsyncIterableIterator<T> {
  let refusal: { readonly error: unknown } | undefined;
  const forget = onRevoked(permission, (error) => {
    if (refusal !== undefined) return;
    refusal = { error };
    void items.return?.();
  });
  return {
    async next() {
      const item = await items.next();
      if (refusal === undefined && item.done !== true) permission.check();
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
