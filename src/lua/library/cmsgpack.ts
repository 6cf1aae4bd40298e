/** The cmsgpack library: MessagePack without the types bin and ext, as in Redis. */
import { chargeSteps } from "../runtime/meter.ts";
import { checkTableKey } from "../runtime/operators.ts";
import { libraryCallError } from "../runtime/state.ts";
import { Table } from "../runtime/values.ts";
import type { CallResults, Value } from "../runtime/values.ts";
import {
  badArgumentError,
  int32Argument,
  stringArgument,
  ARGUMENTS_AND_RESULTS_MAX,
} from "./arguments.ts";
import type { LibraryFunctions } from "./arguments.ts";
import { substring, TextBuilder } from "./text-builder.ts";

/** Deeper tables are packed as nil, which also ends cycles. */
const PACKED_DEPTH_MAX = 16;
const VALUE_STEPS = 8;
const scratch = Buffer.alloc(9);

export const cmsgpackFunctions: LibraryFunctions = {
  pack: (args) => {
    if (args.length === 0) throw badArgumentError(-1, "MessagePack pack needs input.");
    const result = new TextBuilder();
    for (const value of args) pack(value, result, 0);
    return result.finish();
  },
  unpack: (args) => unpack(stringArgument(args, 0), 0, 0),
  unpack_one: (args) => unpack(stringArgument(args, 0), 1, int32Argument(args, 1, 0)),
  unpack_limit: (args) =>
    unpack(stringArgument(args, 0), int32Argument(args, 1), int32Argument(args, 2, 0)),
};

function pack(value: Value, result: TextBuilder, depth: number): void {
  chargeSteps(VALUE_STEPS);
  if (typeof value === "number") result.add(packNumber(value));
  else if (typeof value === "boolean") result.add(value ? "\u00c3" : "\u00c2");
  else if (typeof value === "string") {
    const { length } = value;
    result.add(length < 32 ? String.fromCharCode(0xa0 + length) : unsigned(0xd9, length));
    result.add(value);
  } else if (value instanceof Table && depth < PACKED_DEPTH_MAX) {
    const keys = value.keys();
    const isArray = keys.every((key, at) => key === at + 1);
    if (keys.length < 16) result.add(String.fromCharCode((isArray ? 0x90 : 0x80) + keys.length));
    else result.add(wideUnsigned(isArray ? 0xdc : 0xde, keys.length));
    for (const key of keys) {
      if (!isArray) pack(key, result, depth + 1);
      pack(value.get(key), result, depth + 1);
    }
  } else result.add("\u00c0");
}

/** Returns the tag byte followed by the payload that the caller wrote to scratch[1 … end). */
function tagged(tag: number, end: number): string {
  scratch[0] = tag;
  return scratch.toString("latin1", 0, end);
}

/**
 * Encodes an unsigned integer in 1, 2 or 4 bytes, with the type tag `tag`, `tag` + 1 or `tag` + 2.
 */
function unsigned(tag: number, value: number): string {
  return value <= 0xff ? String.fromCharCode(tag, value) : wideUnsigned(tag + 1, value);
}

function wideUnsigned(tag: number, value: number): string {
  if (value <= 0xffff) return tagged(tag, scratch.writeUInt16BE(value, 1));
  return tagged(tag + 1, scratch.writeUInt32BE(value, 1));
}

function packNumber(value: number): string {
  if (!Number.isInteger(value) || value >= 2 ** 63 || value < -(2 ** 63)) {
    if (Math.fround(value) === value) return tagged(0xca, scratch.writeFloatBE(value, 1));
    return tagged(0xcb, scratch.writeDoubleBE(value, 1));
  }
  if (value >= 2 ** 32 || value < -(2 ** 31)) {
    return tagged(value > 0 ? 0xcf : 0xd3, scratch.writeBigInt64BE(BigInt(value), 1));
  }
  if (value >= 0x80) return unsigned(0xcc, value);
  if (value >= -32) return String.fromCharCode(value & 0xff);
  const order = value >= -0x80 ? 0 : value >= -0x8000 ? 1 : 2;
  return tagged(0xd0 + order, scratch.writeIntBE(value, 1, 1 << order));
}

/** With a limit or an offset, the first result is the next offset, or -1 at the end. */
function unpack(data: string, limit: number, offset: number): CallResults {
  if (offset < 0 || limit < 0) {
    throw libraryCallError(
      `Invalid request to unpack with offset of ${offset} and limit of ${limit}.`,
    );
  }
  if (offset > data.length) {
    throw libraryCallError(`Start offset ${offset} greater than input length ${data.length}.`);
  }
  const isAll = limit === 0 && offset === 0;
  const reader = new MessagePackReader(data, offset);
  const values: Value[] = [];
  const count = isAll ? Infinity : limit;
  while (reader.at < data.length && values.length < count) {
    if (values.push(reader.value()) < ARGUMENTS_AND_RESULTS_MAX) continue;
    const advice = "use unpack_one or unpack_limit instead.";
    throw libraryCallError(`stack overflow (too many return values at once; ${advice})`);
  }
  return isAll ? values : [reader.at === data.length ? -1 : reader.at, ...values];
}

class MessagePackReader {
  at: number;
  readonly #data: string;

  constructor(data: string, at: number) {
    this.#data = data;
    this.at = at;
  }

  value(): Value {
    chargeSteps(VALUE_STEPS);
    const tag = this.#data.charCodeAt(this.#skip(1));
    if (tag < 0x80) return tag;
    if (tag < 0x90) return this.#map(tag - 0x80);
    if (tag < 0xa0) return this.#array(tag - 0x90);
    if (tag < 0xc0) return this.#string(tag - 0xa0);
    if (tag >= 0xe0) return tag - 0x100;
    if (tag >= 0xde) return this.#map(this.#unsigned(2 << (tag - 0xde)));
    if (tag >= 0xdc) return this.#array(this.#unsigned(2 << (tag - 0xdc)));
    if (tag >= 0xd9) return this.#string(this.#unsigned(1 << (tag - 0xd9)));
    if (tag === 0xc0) return undefined;
    if (tag === 0xc2 || tag === 0xc3) return tag === 0xc3;
    if (tag === 0xca) return this.#bytes(4).readFloatBE();
    if (tag === 0xcb) return this.#bytes(8).readDoubleBE();
    if (tag < 0xcc || tag > 0xd3) throw libraryCallError("Bad data format in input.");
    const size = 1 << (tag & 3);
    // Redis reads both kinds of 64-bit integers as signed.
    if (size === 8) return Number(this.#bytes(8).readBigInt64BE());
    return tag < 0xd0 ? this.#unsigned(size) : this.#bytes(size).readIntBE(0, size);
  }

  /** Returns where the skipped bytes start. */
  #skip(size: number): number {
    if (this.at + size > this.#data.length) throw libraryCallError("Missing bytes in input.");
    return (this.at += size) - size;
  }

  #bytes(size: number): Buffer {
    const start = this.#skip(size);
    for (let at = 0; at < size; at++) scratch[at] = this.#data.charCodeAt(start + at);
    return scratch;
  }

  #unsigned(size: number): number {
    return this.#bytes(size).readUIntBE(0, size);
  }

  #string(size: number): string {
    return substring(this.#data, this.#skip(size), this.at);
  }

  #array(count: number): Table {
    const table = new Table();
    for (let key = 1; key <= count; key++) table.set(key, this.value());
    return table;
  }

  #map(count: number): Table {
    const table = new Table();
    for (let done = 0; done < count; done++) {
      const key = this.value();
      const value = this.value();
      checkTableKey(key);
      table.set(key, value);
    }
    return table;
  }
}
