/**
 * Passes a call's arguments through the layers of an interface as one array. A spread puts them on
 * the stack, which holds about 120,000. If each layer spread them again, a call such as
 * exists(...keys) would overflow the stack with a fraction of that number.
 */

export type ArgumentList = readonly unknown[];
type ListFunction = (this: never, args: never) => unknown;

/** Fewer arguments are spread, which is faster and needs little of the stack. */
const SPREAD_MAX = 5_000;
const listForm = Symbol("list form");

interface WithListForm {
  [listForm]?: ListFunction;
}

/** Returns a function with a rest parameter, which callWithList() can call without a spread. */
export function variadic<T>(run: (args: ArgumentList) => T): (...args: unknown[]) => T {
  const spread: ((...args: unknown[]) => T) & WithListForm = (...args) => run(args);
  spread[listForm] = run;
  return spread;
}

/** Makes callWithList() call `run` instead of a method that has a rest parameter. */
export function addListForm<This, Args extends unknown[], T>(
  method: (this: This, ...args: Args) => T,
  run: (this: This, args: Args) => T,
): void {
  (method as WithListForm)[listForm] = run;
}

/** Works like Reflect.apply(). */
export function callWithList(method: unknown, self: unknown, args: ArgumentList): unknown {
  const run = args.length > SPREAD_MAX ? (method as WithListForm)[listForm] : undefined;
  if (run !== undefined) return Reflect.apply(run, self, [args]);
  return Reflect.apply(method as () => unknown, self, args);
}
