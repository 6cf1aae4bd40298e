/**
 * Earlier versions returned the engine and its clock with all of their members, and programs may
 * use them: stats(), or monotonic(). The objects that users get now still have them, unlisted.
 */

/** Gives `outer` the members of `inner` that it lacks, and returns it. */
export function showOthers<Outer extends object>(inner: object, outer: Outer): Outer {
  for (let at: object | null = inner; at !== null; at = Reflect.getPrototypeOf(at)) {
    for (const name of Object.getOwnPropertyNames(at)) {
      if (name in outer) continue;
      const get = (): unknown => {
        const member: unknown = Reflect.get(inner, name);
        return typeof member === "function" ? member.bind(inner) : member;
      };
      Object.defineProperty(outer, name, { get, configurable: true });
    }
  }
  return outer;
}
