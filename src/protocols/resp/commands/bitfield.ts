/** Implements BITFIELD and BITFIELD_RO, which read and change integers of any width in a string. */
import { mapInSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { applyBitfieldOverflow, readBitfield, writeBitfield } from "../../../models/keys/bits.ts";
import type { BitfieldType, BitfieldOverflow } from "../../../models/keys/bits.ts";
import type { SteppedTransaction } from "../../../models/keys/hidden-collections.ts";
import type { KeyOperationContext } from "../../../models/keys/keys.ts";
import { parseInt64 } from "../../../models/keys/numbers.ts";
import { editString, getString } from "../../../models/keys/strings.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { CommandHandler } from "../command.ts";
import { ReplyError, syntaxError } from "../reply-error.ts";
import {
  arrayReply,
  isSmallRequest,
  slicedReadHandler,
  writeAndReplyInSlices,
} from "../sliced-commands.ts";
import type { SteppedReply } from "../sliced-commands.ts";
import {
  argumentAt,
  isKeyword,
  keyArgumentAt,
  parseInt64At,
  upperCaseArgumentAt,
} from "./arguments.ts";

const offsetError = "ERR bit offset is not an integer or out of range";
/**
 * The exclusive upper bound of bit offsets in Redis. Writes check CronosDB's size limit separately.
 */
const OFFSETS_END = 2n ** 32n;
const none = Buffer.alloc(0);

/** Parses a bit offset. The form `#n` means n times `width`. */
export function parseBitOffsetAt(args: readonly Buffer[], at: number, width = 0): number {
  const text = argumentAt(args, at);
  const isCounted = width > 0 && text[0] === 0x23;
  const number = parseInt64(isCounted ? text.subarray(1) : text, offsetError);
  const offset = isCounted ? number * BigInt(width) : number;
  if (offset < 0n || offset >= OFFSETS_END) throw new ReplyError(offsetError);
  return Number(offset);
}

/** One GET, SET or INCRBY operation of a BITFIELD command. */
interface FieldOperation {
  readonly kind: "GET" | "SET" | "INCRBY";
  readonly type: BitfieldType;
  readonly offset: number;
  readonly operand: bigint;
  readonly overflow: BitfieldOverflow;
}

export const handleBitfieldRo = slicedReadHandler(readFields);

export const handleBitfield: CommandHandler = (client, args, reply) => {
  if (!hasWrite(args)) return handleBitfieldRo(client, args, reply);
  return writeAndReplyInSlices(client, reply, {
    keys: [keyArgumentAt(args, 0)],
    isShort: isSmallRequest(args),
    steps: (tx, keys) => changeFields(tx, keys, args),
  });
};

/** Looks only at the keywords, because parsing all operations may take several time slices. */
function hasWrite(args: readonly Buffer[]): boolean {
  let at = 1;
  for (;;) {
    if (isKeyword(args[at], "GET")) at += 3;
    else if (isKeyword(args[at], "OVERFLOW")) at += 2;
    else return isKeyword(args[at], "SET") || isKeyword(args[at], "INCRBY");
  }
}

function* readFields(
  view: ReadView,
  keys: KeyOperationContext,
  args: readonly Buffer[],
): Steps<SteppedReply> {
  const operations = yield* parseOperations(args);
  if (operations.some(({ kind }) => kind !== "GET")) {
    throw new ReplyError("ERR BITFIELD_RO only supports the GET subcommand");
  }
  return yield* applyOperations(getString(view, keys, keyArgumentAt(args, 0)) ?? none, operations);
}

function* changeFields(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  args: readonly Buffer[],
): Steps<SteppedReply> {
  const operations = yield* parseOperations(args);
  let bits = 0;
  for (const { kind, offset, type } of operations)
    if (kind !== "GET") bits = Math.max(bits, offset + type.bits);
  const edit = editString(tx, keys, {
    key: keyArgumentAt(args, 0),
    lengthMin: Math.ceil(bits / 8),
  });
  const reply = yield* applyOperations(edit.bytes, operations);
  edit.save();
  return reply;
}

/** Applies the operations to `bytes` in place. */
function* applyOperations(
  bytes: Buffer,
  operations: readonly FieldOperation[],
): Steps<SteppedReply> {
  const results = yield* mapInSteps(operations, ({ kind, type, offset, operand, overflow }) => {
    const before = readBitfield(bytes, type, offset);
    if (kind === "GET") return before;
    const wanted = newFieldValue(kind, { before, type, operand });
    const value = applyBitfieldOverflow(wanted, type, overflow);
    if (value === undefined) return undefined;
    writeBitfield(bytes, type, { offset, value });
    return kind === "SET" ? before : value;
  });
  return arrayReply(results, (reply, result) => reply.value(result));
}

/**
 * Returns a field's new value before overflow handling. A negative operand of SET becomes a large
 * value if the field is unsigned.
 */
function newFieldValue(
  kind: FieldOperation["kind"],
  { before, type, operand }: Pick<FieldOperation, "type" | "operand"> & { readonly before: bigint },
): bigint {
  if (kind !== "SET") return before + operand;
  return type.signed ? operand : BigInt.asUintN(64, operand);
}

const overflows: readonly string[] = ["WRAP", "SAT", "FAIL"];

function* parseOperations(args: readonly Buffer[]): Steps<FieldOperation[]> {
  const operations: FieldOperation[] = [];
  const meter = new StepMeter();
  let overflow: BitfieldOverflow = "WRAP";
  for (let at = 1; at < args.length;) {
    if (meter.add(0)) yield;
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
    const offset = parseBitOffsetAt(args, at + 2, type.bits);
    const operand = isWrite ? parseInt64At(args, at + 3) : 0n;
    operations.push({ kind: kind as FieldOperation["kind"], type, offset, operand, overflow });
    at += isWrite ? 4 : 3;
  }
  return operations;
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
