/** Implements the bitmap and bitfield commands of Redis 7. */
import { forEachInSteps } from "../../../base/steps.ts";
import {
  bitAt,
  combineBits,
  countOnes,
  findBit,
  applyBitfieldOverflow,
  readBitfield,
  putBit,
  writeBitfield,
} from "../../../models/keys/bits.ts";
import type { BitOperation, BitfieldType, BitfieldOverflow } from "../../../models/keys/bits.ts";
import { deleteKey } from "../../../models/keys/generic.ts";
import { parseInt64 } from "../../../models/keys/numbers.ts";
import { editStringBytes, getString, setString } from "../../../models/keys/strings.ts";
import type { RespClient } from "../command.ts";
import { ReplyError, syntaxError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { writeAndReplyInSlices } from "../sliced-commands.ts";
import {
  argumentAt,
  defineCommands,
  firstKeyPositions,
  parseInt64At,
  parseIntegerAt,
  keyArgumentAt,
  keyArgumentsFrom,
  fastReadFlags,
  slowReadFlags,
  upperCaseArgumentAt,
  slowWriteFlags,
} from "./arguments.ts";

export const bitCommands = defineCommands(
  { group: "string", keys: firstKeyPositions },
  {
    setbit: {
      arity: 4,
      flags: slowWriteFlags,
      since: "2.2.0",
      summary: "Sets a bit of a string and returns its previous value",
      run: setbit,
    },
    getbit: {
      arity: 3,
      flags: fastReadFlags,
      since: "2.2.0",
      summary: "Returns a bit of a string",
      run: getbit,
    },
    bitcount: {
      arity: -2,
      flags: slowReadFlags,
      since: "2.6.0",
      summary: "Counts the bits of a string that are 1",
      run: bitcount,
    },
    bitpos: {
      arity: -3,
      flags: slowReadFlags,
      since: "2.8.7",
      summary: "Finds the first bit that is 1, or 0",
      run: bitpos,
    },
    bitop: {
      arity: -4,
      flags: slowWriteFlags,
      since: "2.6.0",
      summary: "Combines the bits of strings into another one",
      keys: { first: 2, last: -1, step: 1 },
      run: bitop,
    },
    bitfield: {
      arity: -2,
      flags: slowWriteFlags,
      since: "3.2.0",
      summary: "Reads and changes integers of any width in a string",
      run: bitfield,
    },
    bitfield_ro: {
      arity: -2,
      flags: fastReadFlags,
      since: "6.0.0",
      summary: "Reads integers of any width in a string",
      run: bitfieldRo,
    },
  },
);

const offsetError = "ERR bit offset is not an integer or out of range";
const bitError = "ERR bit is not an integer or out of range";
/**
 * The exclusive upper bound of bit offsets in Redis. Writes check CronosDB's size limit separately.
 */
const OFFSETS_END = 2n ** 32n;
const none = Buffer.alloc(0);

/** Parses a bit offset. The form `#n` means n times `width`. */
function offsetAt(args: readonly Buffer[], at: number, width = 0): number {
  const text = argumentAt(args, at);
  const isCounted = width > 0 && text[0] === 0x23;
  const number = parseInt64(isCounted ? text.subarray(1) : text, offsetError);
  const offset = isCounted ? number * BigInt(width) : number;
  if (offset < 0n || offset >= OFFSETS_END) throw new ReplyError(offsetError);
  return Number(offset);
}

function setbit({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const offset = offsetAt(args, 1);
  const bit = Number(parseInt64(argumentAt(args, 2), bitError));
  if (bit !== 0 && bit !== 1) throw new ReplyError(bitError);
  const key = keyArgumentAt(args, 0);
  const at = session.keys();
  const change = (bytes: Buffer): number => {
    const before = bitAt(bytes, offset);
    putBit(bytes, offset, bit);
    return before;
  };
  const lengthMin = Math.floor(offset / 8) + 1;
  reply.integer(session.write((tx) => editStringBytes(tx, at, { key, lengthMin, change })));
}

function getbit({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const offset = offsetAt(args, 1);
  reply.integer(
    bitAt(getString(session.view(), session.keys(), keyArgumentAt(args, 0)) ?? none, offset),
  );
}

/** Parses the optional BIT or BYTE argument, and returns true for BIT. */
function countsBits(args: readonly Buffer[], at: number): boolean {
  if (args.length <= at) return false;
  if (args.length > at + 1) throw syntaxError();
  const word = upperCaseArgumentAt(args, at);
  if (word !== "BIT" && word !== "BYTE") throw syntaxError();
  return word === "BIT";
}

/** Converts a range to inclusive bit offsets. Negative positions count from the end. */
function bitRange(
  bytes: Buffer,
  range: { readonly start: number; readonly end: number; readonly inBits: boolean },
): { first: number; last: number } | undefined {
  const unit = range.inBits ? 1 : 8;
  const length = (bytes.length * 8) / unit;
  const from = Math.max(0, range.start < 0 ? length + range.start : range.start);
  const to = Math.min(length - 1, Math.max(0, range.end < 0 ? length + range.end : range.end));
  if (from > to) return undefined;
  return { first: from * unit, last: (to + 1) * unit - 1 };
}

function bitcount({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const bytes = getString(session.view(), session.keys(), keyArgumentAt(args, 0));
  if (bytes === undefined) {
    reply.integer(0);
    return;
  }
  if (args.length === 2 || args.length > 4) throw syntaxError();
  const start = args.length === 1 ? 0 : parseIntegerAt(args, 1);
  const end = args.length === 1 ? -1 : parseIntegerAt(args, 2);
  const isEmpty = start < 0 && end < 0 && start > end;
  const range = isEmpty ? undefined : bitRange(bytes, { start, end, inBits: countsBits(args, 3) });
  reply.integer(range === undefined ? 0 : countOnes(bytes, range.first, range.last));
}

function bitpos({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const bit = parseIntegerAt(args, 1);
  if (bit !== 0 && bit !== 1) throw new ReplyError("ERR The bit argument must be 1 or 0.");
  const bytes = getString(session.view(), session.keys(), keyArgumentAt(args, 0));
  if (bytes === undefined) {
    reply.integer(bit === 1 ? -1 : 0);
    return;
  }
  if (args.length > 5) throw syntaxError();
  const start = args.length > 2 ? parseIntegerAt(args, 2) : 0;
  const inBits = countsBits(args, 4);
  const hasEnd = args.length > 3;
  const end = hasEnd ? parseIntegerAt(args, 3) : -1;
  const range = bitRange(bytes, { start, end, inBits });
  const found = range === undefined ? -1 : findBit(bytes, bit, range);
  // Without an end the string is treated as followed by zeros.
  const isPastEnd = found < 0 && bit === 0 && !hasEnd && range !== undefined;
  reply.integer(isPastEnd ? bytes.length * 8 : found);
}

const operations: readonly string[] = ["AND", "OR", "XOR", "NOT"];

function bitop(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const operation = upperCaseArgumentAt(args, 0);
  if (!operations.includes(operation)) throw syntaxError();
  if (operation === "NOT" && args.length !== 3) {
    throw new ReplyError("ERR BITOP NOT must be called with a single source key.");
  }
  const key = keyArgumentAt(args, 1);
  const sources = keyArgumentsFrom(args, 2);
  return writeAndReplyInSlices(client, reply, {
    keys: [key, ...sources],
    *steps(tx, keys) {
      const strings: Uint8Array[] = [];
      yield* forEachInSteps(sources, (source) => {
        const value = getString(tx, keys, source) ?? none;
        strings.push(value);
        return value.length;
      });
      const value = yield* combineBits(operation as BitOperation, strings);
      if (value.length > 0) setString(tx, keys, { key, value });
      else deleteKey(tx, keys, key);
      return (out) => out.integer(value.length);
    },
  });
}

/** One GET, SET or INCRBY operation of a BITFIELD command. */
interface FieldStep {
  readonly kind: "GET" | "SET" | "INCRBY";
  readonly type: BitfieldType;
  readonly offset: number;
  readonly operand: bigint;
  readonly overflow: BitfieldOverflow;
}

function bitfield(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const steps = fieldSteps(args);
  const key = keyArgumentAt(args, 0);
  const writes = steps.filter((step) => step.kind !== "GET");
  const { session } = client;
  const at = session.keys();
  if (writes.length === 0) {
    reply.value(applySteps(getString(session.view(), at, key) ?? none, steps));
    return;
  }
  const ends = writes.map(({ offset, type }) => Math.ceil((offset + type.bits) / 8));
  const lengthMin = Math.max(...ends);
  const change = (bytes: Buffer): (bigint | undefined)[] => applySteps(bytes, steps);
  reply.value(session.write((tx) => editStringBytes(tx, at, { key, lengthMin, change })));
}

function bitfieldRo(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const steps = fieldSteps(args);
  if (steps.some((step) => step.kind !== "GET")) {
    throw new ReplyError("ERR BITFIELD_RO only supports the GET subcommand");
  }
  const { session } = client;
  const bytes = getString(session.view(), session.keys(), keyArgumentAt(args, 0)) ?? none;
  reply.value(applySteps(bytes, steps));
}

/** Applies the operations to `bytes` in place, and returns the reply of each. */
function applySteps(bytes: Buffer, steps: readonly FieldStep[]): (bigint | undefined)[] {
  return steps.map(({ kind, type, offset, operand, overflow }) => {
    const before = readBitfield(bytes, type, offset);
    if (kind === "GET") return before;
    const value = applyBitfieldOverflow(
      newFieldValue(kind, { before, type, operand }),
      type,
      overflow,
    );
    if (value === undefined) return undefined;
    writeBitfield(bytes, type, { offset, value });
    return kind === "SET" ? before : value;
  });
}

/**
 * Returns a field's new value before overflow handling. A negative operand of SET becomes a large
 * value if the field is unsigned.
 */
function newFieldValue(
  kind: FieldStep["kind"],
  { before, type, operand }: Pick<FieldStep, "type" | "operand"> & { readonly before: bigint },
): bigint {
  if (kind !== "SET") return before + operand;
  return type.signed ? operand : BigInt.asUintN(64, operand);
}

const overflows: readonly string[] = ["WRAP", "SAT", "FAIL"];

function fieldSteps(args: readonly Buffer[]): FieldStep[] {
  const steps: FieldStep[] = [];
  let overflow: BitfieldOverflow = "WRAP";
  for (let at = 1; at < args.length;) {
    const kind = upperCaseArgumentAt(args, at);
    const left = args.length - at - 1;
    if (kind === "OVERFLOW" && left >= 1) {
      const word = upperCaseArgumentAt(args, at + 1);
      if (!overflows.includes(word)) throw new ReplyError("ERR Invalid OVERFLOW type specified");
      overflow = word as BitfieldOverflow;
      at += 2;
      continue;
    }
    const isWrite = (kind === "SET" || kind === "INCRBY") && left >= 3;
    if (!isWrite && (kind !== "GET" || left < 2)) throw syntaxError();
    const type = integerType(argumentAt(args, at + 1));
    const offset = offsetAt(args, at + 2, type.bits);
    const operand = isWrite ? parseInt64At(args, at + 3) : 0n;
    steps.push({ kind: kind as FieldStep["kind"], type, offset, operand, overflow });
    at += isWrite ? 4 : 3;
  }
  return steps;
}

function integerType(text: Buffer): BitfieldType {
  const [, sign, width] = /^([iu])([1-9]\d?)$/.exec(text.toString("latin1")) ?? [];
  const bits = Number(width ?? 0);
  const signed = sign === "i";
  if (bits >= 1 && bits <= (signed ? 64 : 63)) return { signed, bits };
  throw new ReplyError(
    "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but " +
      "i64 is.",
  );
}
