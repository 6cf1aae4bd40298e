/**
 * node:test installs an async hook that records the test behind every promise. It needs that to
 * attach the tests of a file to their suite, and to blame an uncaught error on a test. It also
 * takes a fifth of the simulations' time, so a test process turns it off when its files are loaded.
 */
import asyncHooks from "node:async_hooks";
import type { AsyncHook } from "node:async_hooks";
import type * as NodeTest from "node:test";

type Suites = Pick<typeof NodeTest, "after" | "before" | "describe">;

const hooks: AsyncHook[] = [];

/** node:test must not have been loaded before. */
export async function loadNodeTest(): Promise<Suites> {
  const { createHook } = asyncHooks;
  asyncHooks.createHook = (callbacks) => {
    const hook = createHook(callbacks);
    hooks.push(hook);
    return hook;
  };
  try {
    // It keeps the function that it finds now.
    return await import("node:test");
  } finally {
    asyncHooks.createHook = createHook;
  }
}

export function stopPromiseTracking(): void {
  for (const hook of hooks) hook.disable();
}
