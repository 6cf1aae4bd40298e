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

/** Works like toString("latin1", start, end) without argument checks. The bounds must be valid. */
export function decodeLatin1(bytes: Buffer, start: number, end: number): string {
  return (bytes as Buffer & Latin1Slice).latin1Slice(start, end);
}

interface Latin1Slice {
  latin1Slice(start: number, end: number): string;
}
