/**
 * Writes keys as a dump in version 9, which Redis 5 and newer load. Streams need Redis 7.
 *
 *   dump = "REDIS0009", (0xfe, length(database) | key)*, 0xff, crc64
 *   key  = [0xfc, expiry: u64 ms], type, name, value (models/keys/rdb/)
 *
 * The number of a key's elements comes before them, so one encoded key at a time is in memory.
 */
import { must } from "../../base/assert.ts";
import { Crc64 } from "../../models/keys/rdb/crc64.ts";
import { RdbOutput } from "../../models/keys/rdb/rdb-output.ts";
import { rdbTypes } from "../../models/keys/rdb/value-elements.ts";
import { RedisStreamRdbEncoder } from "./redis-stream-rdb-encoder.ts";
import { splitKeyIntoPieces } from "./redis-keys.ts";
import type { DatabaseStartMarker, RedisKeyWithValue } from "./redis-keys.ts";

const PART_BYTES = 256 * 1024;
const codes = { expiryMs: 0xfc, database: 0xfe, end: 0xff } as const;

/** Yields the bytes of the dump. Keys and members must be unique, or Redis rejects the file. */
export async function* writeRdb(
  keys: AsyncIterable<RedisKeyWithValue | DatabaseStartMarker>,
  database: number,
): AsyncGenerator<Buffer, void, undefined> {
  const crc = new Crc64();
  let held = [Buffer.from("REDIS0009"), selection(database)];
  let bytes = 0;
  const taken = (): Buffer => {
    const part = Buffer.concat(held);
    held = [];
    bytes = 0;
    crc.add(part);
    return part;
  };
  for await (const chunks of encoded(keys)) {
    for (const chunk of chunks) {
      held.push(chunk);
      bytes += chunk.length;
      if (bytes >= PART_BYTES) yield taken();
    }
  }
  held.push(Buffer.of(codes.end));
  yield taken();
  yield crc.bytes;
}

function selection(database: number): Buffer {
  return new RdbOutput().raw([codes.database]).length(database).written;
}

async function* encoded(
  keys: AsyncIterable<RedisKeyWithValue | DatabaseStartMarker>,
): AsyncGenerator<Buffer[]> {
  let open: KeyEncoder | undefined;
  for await (const key of keys) {
    if (open !== undefined && ("database" in key || key.isMore !== true)) {
      yield open.finish();
      open = undefined;
    }
    if ("database" in key) yield [selection(key.database)];
    else for (const piece of splitKeyIntoPieces(key)) (open ??= new KeyEncoder(piece)).add(piece);
  }
  if (open !== undefined) yield open.finish();
}

class KeyEncoder {
  readonly #head = new RdbOutput();
  readonly #chunks: Buffer[] = [];
  readonly #type: number;
  #stream: RedisStreamRdbEncoder | undefined;
  #count = 0;

  constructor({ key, parts, expiresAt }: RedisKeyWithValue) {
    const first = must(parts[0]);
    this.#type = rdbTypes["value" in first ? first.kind : "stream"];
    if (expiresAt !== undefined) {
      this.#head.raw([codes.expiryMs]).reserve(8).writeBigUInt64LE(BigInt(expiresAt));
    }
    this.#head.raw([this.#type]).text(key);
  }

  add({ parts }: RedisKeyWithValue): void {
    const out = new RdbOutput();
    for (const part of parts) {
      if (part.kind === "hash") out.text(part.name);
      if ("value" in part) out.text(part.value);
      else (this.#stream ??= new RedisStreamRdbEncoder()).add(part);
      if (part.kind === "zset") out.reserve(8).writeDoubleLE(part.score);
    }
    this.#count += parts.length;
    this.#chunks.push(out.written);
  }

  finish(): Buffer[] {
    if (this.#stream !== undefined) return [this.#head.written, ...this.#stream.finish()];
    if (this.#type !== rdbTypes.string) this.#head.length(this.#count);
    return [this.#head.written, ...this.#chunks];
  }
}
