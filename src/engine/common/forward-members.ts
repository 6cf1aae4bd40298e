/**
 * Exposes an internal object's members on its public wrapper, as non-enumerable properties. Earlier
 * versions exposed every member of the engine and its clock, and programs may rely on some, such as
 * stats() or monotonic().
 */

/**
 * Adds forwarding getters to `outer` for the members of `inner` that it lacks, and returns `outer`.
 */
export function forwardMissingMembers<Outer extends object>(inner: object, outer: Outer): Outer {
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
