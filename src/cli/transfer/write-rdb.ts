/**
 * Writes strings and hashes as a dump of Redis, in version 9, which Redis 5 and newer load:
 *
 *   dump   = "REDIS0009", 0xfe, length(database), key*, 0xff, crc64
 *   key    = [0xfc, expiry: u64 ms], ( 0, text, text | 4, text, length(fields), (text, text)* )
 *   text   = length, bytes
 *   length = 6 bits | 0x40 and 14 bits | 0x80, u32; big-endian
 *
 * The number of a hash's fields comes before them, so one hash at a time is in memory.
 */
import { Crc64 } from "../../models/keys/rdb/crc64.ts";
import type { RedisKey } from "./redis-keys.ts";

const PART_BYTES = 256 * 1024;
const codes = { string: 0, hash: 4, expiryMs: 0xfc, database: 0xfe, end: 0xff } as const;

/** The bytes of the dump. No key and no field may come twice: Redis would refuse the file. */
export async function* writeRdb(
  keys: AsyncIterable<RedisKey>,
  database: number,
): AsyncGenerator<Buffer, void, undefined> {
  const crc = new Crc64();
  let held = [Buffer.from("REDIS0009"), Buffer.of(codes.database), lengthOf(database)];
  let bytes = 0;
  const taken = (): Buffer => {
    const part = Buffer.concat(held);
    [held, bytes] = [[], 0];
    crc.add(part);
    return part;
  };
  for await (const key of wholeKeys(keys)) {
    for (const piece of piecesOf(key)) {
      held.push(piece);
      bytes += piece.length;
      if (bytes >= PART_BYTES) yield taken();
    }
  }
  held.push(Buffer.of(codes.end));
  yield taken();
  yield crc.bytes;
}

/** With the parts of each hash put together. */
async function* wholeKeys(keys: AsyncIterable<RedisKey>): AsyncGenerator<RedisKey, void> {
  let hash: (RedisKey & { readonly value: Buffer[] }) | undefined;
  for await (const key of keys) {
    const { value } = key;
    if (hash !== undefined && key.isMore === true) {
      for (const text of value as readonly Buffer[]) hash.value.push(text);
      continue;
    }
    if (hash !== undefined) yield hash;
    hash = Buffer.isBuffer(value) ? undefined : { ...key, value: [...value] };
    if (hash === undefined) yield key;
  }
  if (hash !== undefined) yield hash;
}

function* piecesOf({ key, value, expiresAt }: RedisKey): Generator<Buffer, void> {
  if (expiresAt !== undefined) {
    const expiry = Buffer.alloc(9, codes.expiryMs);
    expiry.writeBigUInt64LE(BigInt(expiresAt), 1);
    yield expiry;
  }
  const isString = Buffer.isBuffer(value);
  yield* [Buffer.of(isString ? codes.string : codes.hash), lengthOf(key.length), key];
  if (!isString) yield lengthOf(value.length / 2);
  for (const text of isString ? [value] : value) yield* [lengthOf(text.length), text];
}

function lengthOf(count: number): Buffer {
  if (count < 1 << 6) return Buffer.of(count);
  if (count < 1 << 14) return Buffer.of(0x40 | (count >> 8), count & 0xff);
  const bytes = Buffer.alloc(5, 0x80);
  bytes.writeUInt32BE(count, 1);
  return bytes;
}
