/** Splits a field path. Most have no dot, and split() is a slow call into V8's runtime even then. */
export function splitAtDots(path: string): string[] {
  return path.includes(".") ? path.split(".") : [path];
}
