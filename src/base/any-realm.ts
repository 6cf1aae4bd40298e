/**
 * Recognizes errors and byte arrays from any JavaScript realm. Each realm has its own built-in
 * classes. Under Jest and Vitest's `vmThreads`, this code runs in a different realm than Node's
 * modules, and possibly than its caller. `instanceof Error` is then false for errors from node:fs,
 * and `instanceof Uint8Array` is false for a Buffer.
 */

/** Returns whether `value` is an Error from any realm. */
export function isError(value: unknown): value is Error {
  if (value instanceof Error) return true;
  if (typeof value !== "object" || value === null) return false;
  return "stack" in value && "message" in value && typeof value.message === "string";
}

/** Returns whether `value` is a Uint8Array or Buffer from any realm. */
export function isBytes(value: unknown): value is Uint8Array {
  if (value instanceof Uint8Array) return true;
  // Check Symbol.toStringTag, which reflects the array's internal type in every realm.
  return ArrayBuffer.isView(value) && Reflect.get(value, Symbol.toStringTag) === "Uint8Array";
}

/** Returns the code of a system error, such as ENOENT, or undefined if there is no code. */
export function systemErrorCode(thrown: unknown): string | undefined {
  if (!isError(thrown) || !("code" in thrown)) return undefined;
  return typeof thrown.code === "string" ? thrown.code : undefined;
}
