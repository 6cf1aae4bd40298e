/** Recognizes objects whose data is in their named properties. */

/** The built-in classes that have no enumerable properties, and so would be read as `{}`. */
const opaque =
  /^\[object (?:Promise|Date|RegExp|(?:Shared)?ArrayBuffer|DataView|Blob|Weak\w+|Number|Boolean)\]$/;

/**
 * Returns true for plain objects and instances of the program's classes. It returns false for
 * iterables such as arrays and maps, and for values such as a promise that was not awaited.
 */
export function isRecord(given: unknown): given is Readonly<Record<string, unknown>> {
  if (typeof given !== "object" || given === null || Symbol.iterator in given) return false;
  return given.constructor === Object || !opaque.test(Object.prototype.toString.call(given));
}

/**
 * Returns true if `given` is a record, or a value that evidently stands for an empty one, such as
 * `[]` or the `false` of `condition && { … }`.
 */
export function isRecordOrEmpty(given: unknown): boolean {
  if (!given || isRecord(given)) return true;
  if (Array.isArray(given)) return given.length === 0;
  return typeof given === "object" && "size" in given && given.size === 0;
}
