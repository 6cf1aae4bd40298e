/**
 * Runs the code between a workflow's steps so that its rejections cannot end the process.
 *
 * In `const mail = notify(flow); await flow.step(…); await mail`, `mail` may reject long before it
 * is awaited, which Node treats as fatal, and again at every replay. A listener for
 * "unhandledRejection" would change the whole application's behaviour. Instead, the code runs in a
 * macrotask of its own, and the promises that are created or settled there are marked as handled.
 * Awaiting them still throws.
 */
// Deno does not export promiseHooks, so a named import would keep the package from loading.
import * as v8 from "node:v8";
import { runAfterMicrotasks, runOnNextLoopTick } from "../../ports/machine-time.ts";

/** A long replay lets other work run after this many steps. */
const ACTIONS_PER_TICK = 500;

const ignore = (): void => {};

/** Calls `action` until it returns false, and lets all microtasks run after each call. */
export function runWorkflowCode(action: () => boolean): Promise<void> {
  return new Promise((resolve) => {
    const tick = (): void => {
      const markHandled = watchPromises();
      let left = ACTIONS_PER_TICK;
      const next = (): void => {
        if (--left > 0 && action()) return runAfterMicrotasks(next);
        markHandled();
        return left > 0 ? resolve() : runOnNextLoopTick(tick);
      };
      next();
    };
    runOnNextLoopTick(tick);
  });
}

function watchPromises(): () => void {
  const promises = new Set<Promise<unknown>>();
  const add = (promise: Promise<unknown>): void => void promises.add(promise);
  let stop: () => void;
  try {
    stop = v8.promiseHooks.createHook({ init: add, settled: add }) as () => void;
  } catch {
    // Bun and Deno have no promise hooks.
    return ignore;
  }
  return () => {
    stop();
    // then() of a subclass may have side effects, such as sending a lazy request.
    for (const promise of promises)
      if (promise.constructor.name === "Promise") promise.catch(ignore);
  };
}
