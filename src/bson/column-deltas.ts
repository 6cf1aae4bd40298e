/**
 * Applies the deltas of a compressed column (column.ts). Each BSON type that can have deltas maps
 * its values to integers of 64 or 128 bits.
 */
import type { RawValue } from "./read.ts";
import { invalidColumnError } from "./simple8b.ts";
import { bsonTypes } from "./types.ts";

interface IntegerForm {
  readonly bits: 64 | 128;
  /** Whether the column stores the differences between consecutive deltas. */
  readonly isDeltaOfDelta?: true;
  readonly toInteger: (value: Buffer) => bigint;
  /** `last` is the previous value, which supplies the parts that the integer lacks. */
  readonly toValue: (integer: bigint, last: Buffer) => Buffer;
}

const WIDE_BYTES = 16;
/** The length and subtype that precede binary data. */
const BINARY_HEADER_BYTES = 5;
/** The bytes of an ObjectId's time and counter, from the least significant byte of its integer. */
const objectIdBytes = [11, 3, 10, 2, 9, 1, 0];

function fromLittleEndian(bytes: Uint8Array): bigint {
  return bytes.reduceRight((integer, byte) => (integer << 8n) | BigInt(byte), 0n);
}

function toLittleEndian(integer: bigint, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(WIDE_BYTES);
  bytes.writeBigUInt64LE(BigInt.asUintN(64, integer));
  if (length > 8) bytes.writeBigUInt64LE(BigInt.asUintN(64, integer >> 64n), 8);
  return bytes.subarray(0, length);
}

const fixedWidth: IntegerForm = {
  bits: 64,
  toInteger: fromLittleEndian,
  toValue: (integer, last) => toLittleEndian(integer, last.length),
};

/** A string is a big-endian integer. One that does not fit, or starts with a zero byte, counts as 0. */
const text: IntegerForm = {
  bits: 128,
  toInteger(value) {
    const bytes = value.subarray(4, -1);
    return bytes.length > WIDE_BYTES || bytes[0] === 0 ? 0n : fromLittleEndian(bytes.toReversed());
  },
  toValue(integer) {
    const all = toLittleEndian(integer, WIDE_BYTES);
    const length = all.findLastIndex((byte) => byte !== 0) + 1;
    const value = Buffer.alloc(length + 5);
    value.writeInt32LE(length + 1);
    value.set(all.subarray(0, length).toReversed(), 4);
    return value;
  },
};

const binary: IntegerForm = {
  bits: 128,
  toInteger(value) {
    const bytes = value.subarray(BINARY_HEADER_BYTES);
    return bytes.length > WIDE_BYTES ? 0n : fromLittleEndian(bytes);
  },
  toValue(integer, last) {
    const length = last.length - BINARY_HEADER_BYTES;
    if (length > WIDE_BYTES) throw invalidColumnError("long binary data has a delta");
    return Buffer.concat([last.subarray(0, BINARY_HEADER_BYTES), toLittleEndian(integer, length)]);
  },
};

const objectId: IntegerForm = {
  bits: 64,
  isDeltaOfDelta: true,
  toInteger: (value) => fromLittleEndian(Uint8Array.from(objectIdBytes, (at) => value[at] ?? 0)),
  toValue(integer, last) {
    const value = Buffer.from(last);
    const bytes = toLittleEndian(integer, 8);
    for (const [from, to] of objectIdBytes.entries()) value[to] = bytes[from] ?? 0;
    return value;
  },
};

const forms: ReadonlyMap<number, IntegerForm> = new Map([
  [bsonTypes.double, fixedWidth],
  [bsonTypes.int32, fixedWidth],
  [bsonTypes.int64, fixedWidth],
  [bsonTypes.boolean, { ...fixedWidth, toValue: (integer) => Buffer.of(integer === 0n ? 0 : 1) }],
  [bsonTypes.date, { ...fixedWidth, isDeltaOfDelta: true }],
  [bsonTypes.timestamp, { ...fixedWidth, isDeltaOfDelta: true }],
  [bsonTypes.decimal128, { ...fixedWidth, bits: 128 }],
  [bsonTypes.objectId, objectId],
  [bsonTypes.string, text],
  [bsonTypes.code, text],
  [bsonTypes.binary, binary],
]);

/** Returns the form of doubles that become integers when they are multiplied by `scale`. */
function scaledDouble(scale: number): IntegerForm {
  return {
    bits: 64,
    toInteger(value) {
      const scaled = value.readDoubleLE() * scale;
      if (!Number.isFinite(scaled)) throw invalidColumnError("a double cannot be scaled");
      return BigInt(Math.sign(scaled) * Math.round(Math.abs(scaled)));
    },
    toValue(integer) {
      const value = Buffer.allocUnsafe(8);
      value.writeDoubleLE(Number(integer) / scale);
      return value;
    },
  };
}

/** The state of one sequence of values: its last literal with the deltas since then applied. */
export class DeltaDecoder {
  #last: RawValue | undefined;
  #form: IntegerForm | undefined;
  #integer = 0n;
  #delta = 0n;

  constructor(literal: RawValue | undefined) {
    this.#last = literal;
    this.#use(literal && forms.get(literal.type));
  }

  /** Sets the scale of the following deltas. Without a scale, a double's bits are its integer. */
  setScale(scale: number | undefined): void {
    if (this.#last?.type === bsonTypes.double) {
      this.#use(scale === undefined ? fixedWidth : scaledDouble(scale));
    } else if (scale !== undefined) throw invalidColumnError("only doubles can have a scale");
  }

  #use(form: IntegerForm | undefined): void {
    this.#form = form;
    if (form && this.#last) this.#integer = form.toInteger(bytesOf(this.#last));
  }

  /** Returns the next value. `zigzag` is the delta, with its sign in the lowest bit. */
  apply(zigzag: bigint): RawValue | undefined {
    const last = this.#last;
    const form = this.#form;
    if (last === undefined || (zigzag === 0n && form?.isDeltaOfDelta !== true)) return last;
    if (form === undefined) throw invalidColumnError(`type ${last.type} cannot have a delta`);
    const signed = (zigzag >> 1n) ^ -(zigzag & 1n);
    this.#delta = form.isDeltaOfDelta ? BigInt.asIntN(form.bits, this.#delta + signed) : signed;
    this.#integer = BigInt.asIntN(form.bits, this.#integer + this.#delta);
    const bytes = form.toValue(this.#integer, bytesOf(last));
    return (this.#last = { bytes, type: last.type, at: 0, end: bytes.length });
  }
}

function bytesOf({ bytes, at, end }: RawValue): Buffer {
  return bytes.subarray(at, end);
}
