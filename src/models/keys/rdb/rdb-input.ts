/**
 * Lengths and strings of Redis' RDB format. Readers are generators that yield how many bytes they
 * need and are resumed with them, so the same code reads a buffer or a file of any size.
 */
import { CronosError } from "../../../base/errors.ts";

/** The maximum size of a string in Redis. */
export const RDB_STRING_BYTES_MAX = 512 * 1024 * 1024;
/** The highest LZF compression ratio: a 3-byte back reference expands to 264 bytes. */
const LZF_RATIO_MAX = 88;

export type RdbParseGenerator<Result, Part = never> = Generator<number | Part, Result, Buffer>;

export class RdbInput {
  readonly #unpackedMax: number;
  #unpacked = 0;

  /** `unpackedMax` limits the total decompressed size of all compressed strings. */
  constructor(unpackedMax = Infinity) {
    this.#unpackedMax = unpackedMax;
  }

  *length(): RdbParseGenerator<number> {
    return Number(yield* this.exactLength());
  }

  /** Reads a length without rounding. A 64-bit length is returned as a bigint. */
  *exactLength(): RdbParseGenerator<number | bigint> {
    return yield* lengthAfter((yield 1).readUInt8());
  }

  /** Reads a string, which may be stored compressed or as an integer. */
  *text(): RdbParseGenerator<Buffer> {
    const first = (yield 1).readUInt8();
    if (first < 0xc0) return yield Number(yield* lengthAfter(first));
    const form = first & 0x3f;
    if (form < 3) return Buffer.from(String((yield 2 ** form).readIntLE(0, 2 ** form)));
    if (form !== 3) throw invalidDumpError(`it has a text of the unknown form ${form}`);
    const packed = yield* this.length();
    const size = yield* this.length();
    if (size > RDB_STRING_BYTES_MAX) throw invalidDumpError(`it has a text of ${size} bytes`);
    if ((this.#unpacked += size) > this.#unpackedMax) throw dumpTooLargeError(this.#unpackedMax);
    return decompressLzf(yield packed, size);
  }
}

function* lengthAfter(first: number): RdbParseGenerator<number | bigint> {
  if (first < 0x40) return first;
  if (first < 0x80) return ((first & 0x3f) << 8) | (yield 1).readUInt8();
  if (first === 0x80) return (yield 4).readUInt32BE();
  if (first === 0x81) return (yield 8).readBigUInt64BE();
  if (first >= 0xc0) throw invalidDumpError("it has a text where a length is expected");
  throw invalidDumpError(`it has a length of the unknown form ${first}`);
}

export function invalidDumpError(reason: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", `The dump cannot be read: ${reason}`);
}

export function dumpTooLargeError(bytesMax: number): CronosError {
  const text = `Dumped value needs more than ${bytesMax} bytes`;
  return new CronosError("TOO_LARGE", `${text}: copy it in parts, with the commands of its type`);
}

/** Decompresses LZF, which consists of literal runs and back references. */
export function decompressLzf(packed: Buffer, size: number): Buffer {
  if (size > packed.length * LZF_RATIO_MAX) throw invalidDumpError("a packed text is wrong");
  const result = Buffer.alloc(size);
  let at = 0;
  let to = 0;
  while (at < packed.length) {
    const sign = packed[at++] ?? 0;
    if (sign < 32) {
      if (at + sign >= packed.length || to + sign >= size)
        throw invalidDumpError("a packed text is wrong");
      to += packed.copy(result, to, at, at + sign + 1);
      at += sign + 1;
      continue;
    }
    let count = (sign >> 5) + 2;
    if (count === 9) count += packed[at++] ?? 0;
    let from = to - ((sign & 0x1f) << 8) - (packed[at++] ?? 0) - 1;
    if (from < 0 || to + count > size) throw invalidDumpError("a packed text is wrong");
    // Copy byte by byte, because a back reference may overlap its own output.
    while (count-- > 0) result[to++] = result[from++] ?? 0;
  }
  if (to !== size) throw invalidDumpError("a packed text is wrong");
  return result;
}

export function repeatedNameError(): Error {
  return invalidDumpError("a member or a name is repeated");
}
