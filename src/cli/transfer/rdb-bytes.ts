/** The bytes of a dump of Redis: numbers, texts and lengths, read from parts as they come. */
import { CronosError } from "../../base/errors.ts";
import { Crc64 } from "./crc64.ts";

/** The largest text that Redis has. */
const TEXT_BYTES_MAX = 512 * 1024 * 1024;
/** A copy of 264 bytes takes 3. */
const LZF_RATIO_MAX = 88;

export class RdbBytes {
  readonly #parts: AsyncIterator<Buffer>;
  readonly #crc = new Crc64();
  #part: Buffer = Buffer.alloc(0);
  #at = 0;

  constructor(parts: AsyncIterable<Buffer>) {
    this.#parts = parts[Symbol.asyncIterator]();
  }

  async bytes(count: number): Promise<Buffer> {
    if (count > TEXT_BYTES_MAX) throw damaged(`it has a text of ${count} bytes`);
    const held: Buffer[] = [];
    let missing = count;
    while (this.#part.length - this.#at < missing) {
      held.push(this.#part.subarray(this.#at));
      missing -= this.#part.length - this.#at;
      const { value, done } = await this.#parts.next();
      if (done === true) throw damaged("it ends too early");
      this.#crc.add(this.#part);
      this.#part = value;
      this.#at = 0;
    }
    const last = this.#part.subarray(this.#at, this.#at + missing);
    this.#at += missing;
    return held.length === 0 ? last : Buffer.concat([...held, last]);
  }

  /** Reads the checksum of all before it, which ends the dump. Redis may leave it at 0. */
  async verify(): Promise<void> {
    this.#crc.add(this.#part.subarray(0, this.#at));
    const expected = this.#crc.bytes;
    const found = await this.bytes(8);
    if (found.equals(expected) || found.every((byte) => byte === 0)) return;
    throw damaged("its checksum is wrong, so keys that were written may have wrong values");
  }

  /** Throws if more follows the dump. `redis-cli --rdb -` ends with a mark of 40 hex digits. */
  async checkEnd(): Promise<void> {
    let rest = this.#part.toString("latin1", this.#at, this.#at + 41);
    while (rest.length <= 40) {
      const { value, done } = await this.#parts.next();
      if (done === true) break;
      rest += value.toString("latin1", 0, 41);
    }
    if (/^[*#]/.test(rest)) throw hasCommands();
    if (!/^(?:[\da-f]{40})?$/.test(rest)) throw damaged("it has bytes after its end");
  }

  async byte(): Promise<number> {
    return (await this.bytes(1))[0] ?? 0;
  }

  /** A length or a number. */
  async length(): Promise<number> {
    const { value, isSpecial } = await this.#length();
    if (isSpecial) throw damaged("it has a text where a length is expected");
    return value;
  }

  /** A text, which may be packed or a number. */
  async text(): Promise<Buffer> {
    const { value, isSpecial } = await this.#length();
    if (!isSpecial) return this.bytes(value);
    if (value === 0) return Buffer.from(String((await this.bytes(1)).readInt8()));
    if (value === 1) return Buffer.from(String((await this.bytes(2)).readInt16LE()));
    if (value === 2) return Buffer.from(String((await this.bytes(4)).readInt32LE()));
    if (value !== 3) throw damaged(`it has a text of the unknown form ${value}`);
    const packed = await this.length();
    const size = await this.length();
    if (size > TEXT_BYTES_MAX) throw damaged(`it has a text of ${size} bytes`);
    return unpackedLzf(await this.bytes(packed), size);
  }

  async #length(): Promise<{ readonly value: number; readonly isSpecial: boolean }> {
    const first = await this.byte();
    const rest = first & 0x3f;
    if (first >= 0xc0) return { value: rest, isSpecial: true };
    if (first < 0x40) return { value: rest, isSpecial: false };
    if (first < 0x80) return { value: (rest << 8) | (await this.byte()), isSpecial: false };
    if (first > 0x81) throw damaged(`it has a length of the unknown form ${first}`);
    const isLong = first === 0x81;
    const bytes = await this.bytes(isLong ? 8 : 4);
    const value = isLong ? Number(bytes.readBigUInt64BE()) : bytes.readUInt32BE();
    return { value, isSpecial: false };
  }
}

export function damaged(reason: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", `The dump cannot be read: ${reason}`);
}

export function hasCommands(): CronosError {
  const what = "The source is an append-only file, whose commands are not replayed";
  const how = "load it with redis-server --appendonly yes, and import from redis://host:6379";
  return new CronosError("INVALID_ARGUMENT", `${what}: ${how}`);
}

/** LZF: runs of bytes as they are, and copies of what came before. */
export function unpackedLzf(packed: Buffer, size: number): Buffer {
  if (size > packed.length * LZF_RATIO_MAX) throw damaged("a packed text is wrong");
  const result = Buffer.alloc(size);
  let at = 0;
  let to = 0;
  while (at < packed.length) {
    const sign = packed[at++] ?? 0;
    if (sign < 32) {
      if (at + sign >= packed.length || to + sign >= size) throw damaged("a packed text is wrong");
      to += packed.copy(result, to, at, at + sign + 1);
      at += sign + 1;
      continue;
    }
    let count = (sign >> 5) + 2;
    if (count === 9) count += packed[at++] ?? 0;
    let from = to - ((sign & 0x1f) << 8) - (packed[at++] ?? 0) - 1;
    if (from < 0 || to + count > size) throw damaged("a packed text is wrong");
    // A copy may read what it writes.
    while (count-- > 0) result[to++] = result[from++] ?? 0;
  }
  if (to !== size) throw damaged("a packed text is wrong");
  return result;
}
