/** Creates Buffers and strings from existing memory with less overhead, for hot paths. */

type ViewConstructor = new (memory: ArrayBufferLike, offset: number, length: number) => Buffer;

/** The class behind Buffer, which subarray() also uses. Other runtimes may not expose it. */
const species: unknown = Reflect.get(Buffer, Symbol.species);
const View = species === Buffer ? undefined : (species as ViewConstructor | undefined);

/**
 * Returns a view of `memory`. This is twice as fast as Buffer.from() or subarray(), which both read
 * ArrayBuffer properties that V8 does not inline.
 */
export function bufferView(memory: ArrayBufferLike, offset: number, length: number): Buffer {
  if (View === undefined) return Buffer.from(memory, offset, length);
  return new View(memory, offset, length);
}

/** Up to this length, String.fromCharCode() is faster than a call into Node's native code. */
export const SHORT_STRING_LENGTH_MAX = 32;
const charCodeLists = Array.from({ length: SHORT_STRING_LENGTH_MAX + 1 }, (_, length) =>
  Array.from({ length }, () => 0),
);

/** Returns a shared array for the arguments of String.fromCharCode(), for a short string. */
export function charCodeList(length: number): number[] {
  return charCodeLists[length] as number[];
}

/** Works like toString("latin1", start, end) without argument checks. The bounds must be valid. */
export function decodeLatin1(bytes: Buffer, start: number, end: number): string {
  const length = end - start;
  if (!(length > 0 && length <= SHORT_STRING_LENGTH_MAX && start >= 0 && end <= bytes.length))
    return (bytes as Buffer & Latin1Slice).latin1Slice(start, end);
  const codes = charCodeList(length);
  for (let at = 0; at < length; at++) codes[at] = bytes[start + at] as number;
  return String.fromCharCode(...codes);
}

interface Latin1Slice {
  latin1Slice(start: number, end: number): string;
}
