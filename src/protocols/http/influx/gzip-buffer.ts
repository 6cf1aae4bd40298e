/** Encodes a complete body as gzip (RFC 1952). */
import { constants, crc32, gzipSync } from "node:zlib";

/**
 * The minimum size of a body worth compressing. A shorter body fits into a few packets, so setting
 * up zlib costs more than it saves. It is still wrapped in gzip, uncompressed, because InfluxDB 1.x
 * always uses gzip if the client accepts it.
 */
const COMPRESSED_BYTES_MIN = 4096;
/** The gzip header, and the start of a final stored block. */
const header = Uint8Array.of(0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff, 1);

export function gzipBuffer(body: Buffer): Buffer {
  const { length } = body;
  if (length >= COMPRESSED_BYTES_MIN) return gzipSync(body, { level: constants.Z_BEST_SPEED });
  const start = header.length + 4;
  const bytes = Buffer.allocUnsafe(start + length + 8);
  bytes.set(header);
  bytes.writeInt32LE(length | (~length << 16), header.length);
  bytes.set(body, start);
  bytes.writeUInt32LE(crc32(body), start + length);
  bytes.writeUInt32LE(length, start + length + 4);
  return bytes;
}
