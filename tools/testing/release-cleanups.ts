/**
 * node:test keeps every finished test with its hooks. A function given to `t.after()` usually
 * refers to a whole database, so a process that runs many files would keep gigabytes alive, and
 * spend much of its time in garbage collection.
 */
import type { TestContext } from "node:test";

type Cleanup = (...args: unknown[]) => unknown;

let isInstalled = false;

/** Makes `after()` of every test forget its function once it has called it. */
export function releaseCleanups(context: object): void {
  if (isInstalled) return;
  isInstalled = true;
  const prototype = Object.getPrototypeOf(context) as TestContext;
  prototype.after = new Proxy(prototype.after, {
    apply(after, test, [cleanup, ...options]: [Cleanup, ...unknown[]]): unknown {
      return Reflect.apply(after, test, [releasedAfterCall(cleanup), ...options]);
    },
  });
}

function releasedAfterCall(cleanup: Cleanup): Cleanup {
  const held = [cleanup];
  const call: Cleanup = (...args) => held.pop()?.(...args);
  // node:test passes a callback to a function that declares a second parameter.
  return Object.defineProperty(call, "length", { value: cleanup.length });
}
