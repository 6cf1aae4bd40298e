/**
 * node:test installs an async hook that records the test behind every promise. It needs that to
 * attach the tests of a file to their suite, and to blame an uncaught error on a test. It also
 * takes a fifth of the simulations' time, so a test process turns it off when its files are loaded.
 */
import asyncHooks, { AsyncLocalStorage } from "node:async_hooks";
import type { AsyncHook } from "node:async_hooks";
import type * as NodeTest from "node:test";

type Suites = Pick<typeof NodeTest, "after" | "before" | "beforeEach" | "describe">;

const hooks: AsyncHook[] = [];
let isTracking = true;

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
    rejectLateHooks(process.getBuiltinModule("node:test"));
    return await import("node:test");
  } finally {
    asyncHooks.createHook = createHook;
  }
}

export function stopPromiseTracking(): void {
  isTracking = false;
  for (const hook of hooks) hook.disable();
}

/**
 * Before Node 24, an AsyncLocalStorage that was used once keeps a hook on every promise. Returns a
 * function that disables those used so far, so that the next file does not pay for them. run()
 * enables a storage again.
 */
export function trackStorages(): () => void {
  const used = new Set<AsyncLocalStorage<unknown>>();
  const { prototype } = AsyncLocalStorage;
  prototype.run = new Proxy(prototype.run, {
    apply(run, storage: AsyncLocalStorage<unknown>, args): unknown {
      used.add(storage);
      return Reflect.apply(run, storage, args);
    },
  });
  return () => {
    for (const storage of used) storage.disable();
    used.clear();
  };
}

/** Without tracking, a hook would belong to the process, and run after the last of its files. */
function rejectLateHooks(nodeTest: Suites): void {
  const { after } = nodeTest;
  const checked: typeof after = (...args) => {
    if (!isTracking) throw new Error("after() was called inside a test: expected t.after()");
    after(...args);
  };
  Object.assign(nodeTest, { after: checked });
}
