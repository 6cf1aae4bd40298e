/** The struct library: binary records, with the sizes of a 64-bit little-endian machine. */
import { chargeSteps, chargeStepsForBytes } from "../runtime/meter.ts";
import { truncateAtNul, coerceToLuaNumber, toUint64 } from "../runtime/numbers.ts";
import { libraryCallError } from "../runtime/state.ts";
import type { CallResults, Value } from "../runtime/values.ts";
import {
  badArgumentError,
  integerArgument,
  numberArgument,
  stringArgument,
  ARGUMENTS_AND_RESULTS_MAX,
} from "./arguments.ts";
import type { Arguments, LibraryFunctions } from "./arguments.ts";
import { luaStringToBuffer, substring, TextBuilder } from "./text-builder.ts";

const FIELD_STEPS = 40;
const INTEGER_BYTES_MAX = 32;
/** The default size of each format option. After i, I, c and !, a number may override it. */
const sizes: ReadonlyMap<string, number> = new Map([
  ...Object.entries({ b: 1, B: 1, h: 2, H: 2, i: 4, I: 4, l: 8, L: 8, T: 8 }),
  ...Object.entries({ f: 4, d: 8, x: 1, c: 1, s: 0, "!": 8, "<": 0, ">": 0, " ": 0 }),
]);

interface Field {
  readonly type: string;
  readonly size: number;
  readonly alignment: number;
  readonly isLittleEndian: boolean;
}

export const structFunctions: LibraryFunctions = { pack, unpack, size: sizeOf };

function* fieldsOf(layout: string, { skipsUnknownLetters = false } = {}): Iterable<Field> {
  let isLittleEndian = true;
  let alignmentMax = 1;
  chargeSteps(layout.length);
  for (const [option] of truncateAtNul(layout).matchAll(/[iIc!]\d*|./gs)) {
    chargeSteps(FIELD_STEPS);
    const type = option.charAt(0);
    const size = option.length > 1 ? Number(option.slice(1)) : sizes.get(type);
    if (size === undefined && skipsUnknownLetters && /[a-z\d]/i.test(type)) continue;
    if (size === undefined) throw badArgumentError(0, `invalid format option '${type}'`);
    if (size >= 2 ** 31) throw libraryCallError("integral size overflow");
    if (type === "<" || type === ">") isLittleEndian = type === "<";
    else if (type === "!") {
      const isPowerOfTwo = size > 0 && (size & (size - 1)) === 0;
      if (!isPowerOfTwo) throw libraryCallError(`alignment ${size} is not a power of 2`);
      alignmentMax = size;
    } else if (type !== "c" && size > INTEGER_BYTES_MAX) {
      throw libraryCallError(`integral size ${size} is larger than limit of ${INTEGER_BYTES_MAX}`);
    } else if (type !== " ") {
      const alignment = type === "c" || size === 0 ? 1 : Math.min(size, alignmentMax);
      yield { type, size, alignment, isLittleEndian };
    }
  }
}

function paddingAt(offset: number, { alignment }: Field): number {
  return (alignment - (offset & (alignment - 1))) & (alignment - 1);
}

function sizeOf(args: Arguments): CallResults {
  let total = 0;
  for (const field of fieldsOf(stringArgument(args, 0), { skipsUnknownLetters: true })) {
    if (field.type === "s") throw badArgumentError(0, "option 's' has no fixed size");
    if (field.type === "c" && field.size === 0) {
      throw badArgumentError(0, "option 'c0' has no fixed size");
    }
    total += paddingAt(total, field) + field.size;
  }
  return total;
}

function pack(args: Value[]): CallResults {
  const fields = fieldsOf(stringArgument(args, 0));
  const result = new TextBuilder();
  // Append a nil, so that a missing argument is reported as nil, as in Redis.
  args.push(undefined);
  let at = 1;
  for (const field of fields) {
    const { type, size } = field;
    result.add("\0".repeat(paddingAt(result.length, field)));
    if (type === "x") result.add("\0");
    else if (type === "s") result.add(`${stringArgument(args, at++)}\0`);
    else if (type === "c") {
      const text = stringArgument(args, at++);
      if (text.length < size) throw badArgumentError(at, "string too short");
      result.add(size === 0 ? text : text.slice(0, size));
    } else result.add(packNumber(numberArgument(args, at++), field));
  }
  return result.finish();
}

function inByteOrder(bytes: string, { isLittleEndian }: Field): string {
  return isLittleEndian ? bytes : bytes.split("").toReversed().join("");
}

function packNumber(value: number, field: Field): string {
  const bytes = Buffer.alloc(INTEGER_BYTES_MAX);
  if (field.type === "f") bytes.writeFloatLE(value);
  else if (field.type === "d") bytes.writeDoubleLE(value);
  else bytes.writeBigUInt64LE(toUint64(value));
  return inByteOrder(bytes.toString("latin1", 0, field.size), field);
}

function unpackNumber(packed: string, field: Field): number {
  const bytes = luaStringToBuffer(inByteOrder(packed, field).padEnd(8, "\0"));
  if (field.type === "f") return bytes.readFloatLE();
  if (field.type === "d") return bytes.readDoubleLE();
  const bits = bytes.readBigUInt64LE();
  const isSigned = "bhil".includes(field.type);
  return Number(isSigned ? BigInt.asIntN(8 * Math.min(field.size, 8), bits) : bits);
}

function unpack(args: Arguments): CallResults {
  const layout = stringArgument(args, 0);
  const data = stringArgument(args, 1);
  let at = integerArgument(args, 2, 1) - 1;
  if (at < 0) throw badArgumentError(2, "offset must be 1 or greater");
  const take = (size: number): string => {
    if (size < 0 || !(at + size <= data.length)) throw badArgumentError(1, "data string too short");
    return substring(data, at, (at += size));
  };
  // Even a layout without fields needs a valid offset.
  if (layout !== "") take(0);
  const values: Value[] = [];
  for (const field of fieldsOf(layout)) {
    if (values.length >= ARGUMENTS_AND_RESULTS_MAX)
      throw libraryCallError("stack overflow (too many results)");
    at += paddingAt(at, field);
    const bytes = take(field.size);
    if (field.type === "s") {
      const end = data.indexOf("\0", at);
      chargeStepsForBytes((end < 0 ? data.length : end) - at);
      if (end < 0) throw libraryCallError("unfinished string in data");
      values.push(take(end + 1 - at).slice(0, -1));
    } else if (field.type === "c" && field.size === 0) {
      const size = coerceToLuaNumber(values.pop());
      if (size === undefined) throw libraryCallError("format 'c0' needs a previous size");
      values.push(take(Math.trunc(size)));
    } else if (field.type === "c") values.push(bytes);
    else if (field.type !== "x") values.push(unpackNumber(bytes, field));
  }
  return [...values, at + 1];
}
