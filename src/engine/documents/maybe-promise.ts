/**
 * Helpers for results that may be synchronous or asynchronous. See `MaybePromise` in
 * documents-api.ts.
 */
import { assert } from "../../base/assert.ts";
import type { MaybePromise } from "./documents-api.ts";

/** Like then(), but synchronous if the result is not a promise. */
export function andThen<T, R>(
  result: MaybePromise<T>,
  next: (value: T) => MaybePromise<R>,
): MaybePromise<R> {
  return result instanceof Promise ? result.then(next) : next(result);
}

/** Asserts that a result is synchronous, as it must be in an atomic session, and returns it. */
export function expectSync<T>(result: MaybePromise<T>): T {
  assert(!(result instanceof Promise), "Nothing must wait in an atomic session");
  return result;
}

/** Like map(), one item after the other. It is synchronous until a result is a promise. */
export function mapInOrder<T, R>(
  items: readonly T[],
  run: (item: T) => MaybePromise<R>,
): MaybePromise<R[]> {
  const results: R[] = [];
  for (const item of items) {
    const result = run(item);
    if (result instanceof Promise) return finish(result);
    results.push(result);
  }
  return results;

  async function finish(first: Promise<R>): Promise<R[]> {
    results.push(await first);
    for (const item of items.slice(results.length)) results.push(await run(item));
    return results;
  }
}
