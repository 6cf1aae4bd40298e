/**
 * The pointer from an inner page to a child page. It is stored as the entry's value, in 22
 * little-endian bytes:
 *
 *   0   6  offset of the child in the file
 *   6   4  size of the child in bytes
 *   10  6  number of rows with a value that precede the child in the run
 *   16  6  number of tombstones that precede the child in the run
 *
 * With these counts, the rows in a key range can be counted by two descents from the root.
 */
export const pagePointerBytes = 22;

export interface PagePointer {
  readonly offset: number;
  readonly pageBytes: number;
  readonly putsBefore: number;
  readonly tombstonesBefore: number;
}

export function encodePagePointer(pointer: PagePointer): Buffer {
  const bytes = Buffer.allocUnsafe(pagePointerBytes);
  let at = bytes.writeUIntLE(pointer.offset, 0, 6);
  at = bytes.writeUInt32LE(pointer.pageBytes, at);
  at = bytes.writeUIntLE(pointer.putsBefore, at, 6);
  bytes.writeUIntLE(pointer.tombstonesBefore, at, 6);
  return bytes;
}

export function decodePagePointer(bytes: Buffer, at: number): PagePointer {
  return {
    offset: bytes.readUIntLE(at, 6),
    pageBytes: bytes.readUInt32LE(at + 6),
    putsBefore: bytes.readUIntLE(at + 10, 6),
    tombstonesBefore: bytes.readUIntLE(at + 16, 6),
  };
}
