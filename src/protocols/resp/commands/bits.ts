/** Implements the bitmap commands of Redis 7. BITFIELD is in bitfield.ts. */
import type { Key } from "../../../base/key.ts";
import { bitAt, combineBits, countOnes, findBit, putBit } from "../../../models/keys/bits.ts";
import type { BitOperation } from "../../../models/keys/bits.ts";
import { deleteKey } from "../../../models/keys/generic.ts";
import type { KeyOperationContext } from "../../../models/keys/keys.ts";
import { parseInt64 } from "../../../models/keys/numbers.ts";
import { editString, getString, setString } from "../../../models/keys/strings.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { RespClient } from "../command.ts";
import { ReplyError, syntaxError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { keyArguments, writeAndReplyInSlices } from "../sliced-commands.ts";
import {
  argumentAt,
  defineCommands,
  firstKeyPositions,
  parseIntegerAt,
  keyArgumentAt,
  fastReadFlags,
  slowReadFlags,
  upperCaseArgumentAt,
  slowWriteFlags,
} from "./arguments.ts";
import { handleBitfield, handleBitfieldRo, parseBitOffsetAt } from "./bitfield.ts";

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
      run: handleBitfield,
    },
    bitfield_ro: {
      arity: -2,
      flags: fastReadFlags,
      since: "6.0.0",
      summary: "Reads integers of any width in a string",
      run: handleBitfieldRo,
    },
  },
);

const bitError = "ERR bit is not an integer or out of range";
const none = Buffer.alloc(0);

function setbit({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const offset = parseBitOffsetAt(args, 1);
  const bit = Number(parseInt64(argumentAt(args, 2), bitError));
  if (bit !== 0 && bit !== 1) throw new ReplyError(bitError);
  const key = keyArgumentAt(args, 0);
  const at = session.keys();
  const lengthMin = Math.floor(offset / 8) + 1;
  const before = session.write((tx) => {
    const { bytes, save } = editString(tx, at, { key, lengthMin });
    const old = bitAt(bytes, offset);
    putBit(bytes, offset, bit);
    save();
    return old;
  });
  reply.integer(before);
}

function getbit({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const offset = parseBitOffsetAt(args, 1);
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
  const sources = keyArguments(args.slice(2));
  return writeAndReplyInSlices(client, reply, {
    keys: keyArguments(args.slice(1)),
    *steps(tx, keys) {
      const value = yield* combineBits(operation as BitOperation, readStrings(tx, keys, sources));
      if (value.length > 0) setString(tx, keys, { key, value });
      else deleteKey(tx, keys, key);
      return (out) => out.integer(value.length);
    },
  });
}

function* readStrings(
  view: ReadView,
  keys: KeyOperationContext,
  names: Iterable<Key>,
): Generator<Uint8Array> {
  for (const name of names) yield getString(view, keys, name) ?? none;
}
