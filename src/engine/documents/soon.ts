/** Results that are there at once, or later: see MaybePromise in documents-api.ts. */
import { assert } from "../../base/assert.ts";
import type { MaybePromise } from "./documents-api.ts";

/** Like then(), but synchronous if the result is not a promise. */
export function afterwards<T, R>(
  result: MaybePromise<T>,
  next: (value: T) => MaybePromise<R>,
): MaybePromise<R> {
  return result instanceof Promise ? result.then(next) : next(result);
}

/** A result in an atomic session, where nothing waits. */
export function atOnce<T>(result: MaybePromise<T>): T {
  assert(!(result instanceof Promise), "Nothing must wait in an atomic session");
  return result;
}
