import assert from "node:assert/strict";
import { test } from "node:test";
import { iterateWhileAllowed } from "./while-allowed.ts";

/** Yields one number per call of `give`. Calling return() ends a pending wait. */
function fixture() {
  let isAllowed = true;
  const listeners = new Set<() => void>();
  let resolve: ((item: IteratorResult<number>) => void) | undefined;
  const items: AsyncIterableIterator<number> = {
    next: () => new Promise((done) => (resolve = done)),
    return: async () => {
      resolve?.({ done: true, value: undefined });
      return { done: true, value: undefined };
    },
    [Symbol.asyncIterator]: () => items,
  };
  const allowed = iterateWhileAllowed(items, {
    check: () => {
      if (!isAllowed) throw new Error("Not any more");
    },
    onChange: (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
  });
  const change = (to: boolean): void => {
    isAllowed = to;
    for (const listener of listeners) listener();
  };
  const give = (value: number): void => resolve?.({ done: false, value });
  return { allowed, change, give, listeners };
}

test("iterateWhileAllowed() rejects a pending wait as soon as the permission is revoked", async () => {
  const { allowed, change, give, listeners } = fixture();
  const first = allowed.next();
  change(true);
  give(1);
  assert.deepEqual(await first, { done: false, value: 1 });
  const second = allowed.next();
  change(false);
  await assert.rejects(second, /Not any more/);
  assert.equal(listeners.size, 0);
});

test("iterateWhileAllowed() stops listening for changes after return()", async () => {
  const { allowed, listeners } = fixture();
  assert.equal(listeners.size, 1);
  await allowed.return?.();
  assert.equal(listeners.size, 0);
});
