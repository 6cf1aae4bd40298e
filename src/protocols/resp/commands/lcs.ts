/** Implements LCS, which finds the longest common subsequence of two strings. */
import { typeOfKey } from "../../../models/keys/generic.ts";
import { keyTypeCodes } from "../../../models/keys/header.ts";
import {
  findLcsMatches,
  buildLcsTable,
  longestCommonSubsequence,
} from "../../../models/keys/lcs.ts";
import type { LcsTable } from "../../../models/keys/lcs.ts";
import { getString } from "../../../models/keys/strings.ts";
import type { RespClient } from "../command.ts";
import { ReplyError, syntaxError, TransactionAbortError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { readInSlices } from "../sliced-commands.ts";
import { parseIntegerAt, keyArgumentAt, upperCaseArgumentAt } from "./arguments.ts";

/** The maximum size of the LCS table, which needs four bytes of memory for each cell. */
const CELLS_MAX = 32 * 1024 * 1024;

export function handleLcsCommand(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  return readInSlices(client, reply, function* (view, keys) {
    const stringAt = (at: number): Buffer => {
      const key = keyArgumentAt(args, at);
      const type = typeOfKey(view, keys, key);
      if (type !== undefined && type !== keyTypeCodes.string) {
        throw new ReplyError("ERR The specified keys must contain string values");
      }
      return getString(view, keys, key) ?? Buffer.alloc(0);
    };
    const first = stringAt(0);
    const second = stringAt(1);
    const options = lcsOptions(args);
    if ((first.length + 1) * (second.length + 1) > CELLS_MAX) {
      throw new TransactionAbortError(
        "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len",
      );
    }
    const table = yield* buildLcsTable(first, second);
    return (out) => {
      if (options.length) out.integer(table.length);
      else if (options.indexes) writeMatches(table, options, out);
      else out.bulk(longestCommonSubsequence(table));
    };
  });
}

interface LcsOptions {
  length: boolean;
  indexes: boolean;
  withLength: boolean;
  lengthMin: number;
}

function lcsOptions(args: readonly Buffer[]): LcsOptions {
  const options = { length: false, indexes: false, withLength: false, lengthMin: 0 };
  for (let at = 2; at < args.length; at++) {
    const word = upperCaseArgumentAt(args, at);
    if (word === "IDX") options.indexes = true;
    else if (word === "LEN") options.length = true;
    else if (word === "WITHMATCHLEN") options.withLength = true;
    else if (word === "MINMATCHLEN" && at + 1 < args.length) {
      options.lengthMin = Math.max(0, parseIntegerAt(args, ++at));
    } else throw syntaxError();
  }
  if (options.length && options.indexes) {
    throw new ReplyError("ERR If you want both the length and indexes, please just use IDX.");
  }
  return options;
}

function writeMatches(
  table: LcsTable,
  { lengthMin, withLength }: LcsOptions,
  reply: ReplyWriter,
): void {
  const matches = findLcsMatches(table).filter((match) => match.length >= lengthMin);
  const shown = matches.map(({ first, second, length }) => {
    const ranges = [first, second].map((start) => [start, start + length - 1]);
    return withLength ? [...ranges, length] : ranges;
  });
  reply.value({ matches: shown, len: table.length });
}
