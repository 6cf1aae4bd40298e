/**
 * Writes MessagePack as Go's encoder does, byte for byte: numbers are floats or integers by their
 * column and not by their value, and integers are signed and as short as possible.
 */
import { SECOND_NS } from "../../../models/series/catalog/series-time.ts";

/**
 * The initial buffer size. It is small because each series has a writer, and may have only one row.
 */
const INITIAL_BYTES = 64;
/** The MessagePack extension type for times: int64 seconds followed by int32 nanoseconds. */
const TIME_TYPE = 5;
const TIME_BYTES = 12;

export class MsgpackWriter {
  #bytes = Buffer.allocUnsafe(INITIAL_BYTES);
  #length = 0;

  /** The bytes written so far. */
  get bytes(): Buffer {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Appends values that are already encoded. */
  packed(values: Buffer): void {
    const at = this.#reserve(values.length);
    this.#bytes.set(values, at);
  }

  null(): void {
    this.#byte(0xc0);
  }

  boolean(value: boolean): void {
    this.#byte(value ? 0xc3 : 0xc2);
  }

  float(value: number): void {
    const at = this.#reserve(9);
    this.#bytes[at] = 0xcb;
    this.#bytes.writeDoubleBE(value, at + 1);
  }

  integer(value: number | bigint): void {
    const number = Number(value);
    if (number >= -32 && number < 2 ** 7) this.#byte(number & 0xff);
    else if (number >= -(2 ** 7) && number < 0) this.#signed(0xd0, 1, number);
    else if (number >= -(2 ** 15) && number < 2 ** 15) this.#signed(0xd1, 2, number);
    else if (number >= -(2 ** 31) && number < 2 ** 31) this.#signed(0xd2, 4, number);
    else {
      const at = this.#reserve(9);
      this.#bytes[at] = value < 2n ** 63n ? 0xd3 : 0xcf;
      this.#bytes.writeBigInt64BE(BigInt.asIntN(64, BigInt(value)), at + 1);
    }
  }

  text(value: string): void {
    const size = Buffer.byteLength(value);
    if (size < 32) this.#byte(0xa0 | size);
    else if (size < 0x100) this.#sized(0xd9, 1, size);
    else if (size < 0x10000) this.#sized(0xda, 2, size);
    else this.#sized(0xdb, 4, size);
    const at = this.#reserve(size);
    this.#bytes.write(value, at);
  }

  /** Writes the header of an array. The caller then writes `length` values. */
  array(length: number): void {
    if (length < 16) this.#byte(0x90 | length);
    else if (length < 0x10000) this.#sized(0xdc, 2, length);
    else this.#sized(0xdd, 4, length);
  }

  /** Writes the header of a map. The caller then writes `length` key-value pairs. */
  map(length: number): void {
    if (length < 16) this.#byte(0x80 | length);
    else this.#sized(0xde, 2, length);
  }

  /** Writes a time, given in nanoseconds since the Unix epoch. */
  time(ns: bigint): void {
    const nanos = ((ns % SECOND_NS) + SECOND_NS) % SECOND_NS;
    const at = this.#reserve(3 + TIME_BYTES);
    this.#bytes[at] = 0xc7;
    this.#bytes[at + 1] = TIME_BYTES;
    this.#bytes[at + 2] = TIME_TYPE;
    this.#bytes.writeBigInt64BE((ns - nanos) / SECOND_NS, at + 3);
    this.#bytes.writeInt32BE(Number(nanos), at + 11);
  }

  #byte(value: number): void {
    const at = this.#reserve(1);
    this.#bytes[at] = value;
  }

  #sized(tag: number, size: 1 | 2 | 4, length: number): void {
    const at = this.#reserve(1 + size);
    this.#bytes[at] = tag;
    this.#bytes.writeUIntBE(length, at + 1, size);
  }

  #signed(tag: number, size: 1 | 2 | 4, value: number): void {
    const at = this.#reserve(1 + size);
    this.#bytes[at] = tag;
    this.#bytes.writeIntBE(value, at + 1, size);
  }

  /** Reserves `size` bytes, growing the buffer if necessary, and returns their offset. */
  #reserve(size: number): number {
    const at = this.#length;
    this.#length += size;
    if (this.#length > this.#bytes.length) {
      const larger = Buffer.allocUnsafe(Math.max(this.#length, 2 * this.#bytes.length));
      this.#bytes.copy(larger, 0, 0, at);
      this.#bytes = larger;
    }
    return at;
  }
}
