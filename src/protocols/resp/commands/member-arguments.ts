/** Parses the arguments that hash, list, set and sorted set commands have in common. */
import { INT64_MAX } from "../../../base/bigints.ts";
import type { Key } from "../../../base/key.ts";
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { ReplyError, syntaxError, TransactionAbortError } from "../reply-error.ts";
import {
  parseInt64At,
  parseIntegerWithMinimum,
  isKeyword,
  keyArgumentsFrom,
  outOfRangeError,
} from "./arguments.ts";

/** The maximum size of a random sample in which items may repeat. */
const REPEATED_MAX = 1_000_000;

const popBounds = { lowest: 0, error: "ERR value is out of range, must be positive" };

/** Parses the optional count after the key of LPOP, SPOP or ZPOPMIN. */
export function parsePopCount(args: readonly Buffer[]): number {
  return args.length === 1 ? 1 : parseIntegerWithMinimum(args, 1, popBounds);
}

export function parsePositiveIntegerAt(args: readonly Buffer[], at: number, name: string): number {
  return parseIntegerWithMinimum(args, at, {
    lowest: 1,
    error: `ERR ${name} should be greater than 0`,
  });
}

/** Parses the arguments of LMPOP and ZMPOP: numkeys key … end [COUNT count]. */
export function parseMultiPopArguments<End>(
  args: readonly Buffer[],
  endAt: (args: readonly Buffer[], at: number) => End,
): { readonly keys: readonly Key[]; readonly end: End; readonly count: number } {
  const next = 1 + parsePositiveIntegerAt(args, 0, "numkeys");
  const end = endAt(args, next);
  const hasCount = isKeyword(args[next + 1], "COUNT") && next + 2 < args.length;
  const count = hasCount ? parsePositiveIntegerAt(args, next + 2, "count") : 1;
  if (args.length > next + (hasCount ? 3 : 1)) throw syntaxError();
  return { keys: keyArgumentsFrom(args.slice(0, next), 1), end, count };
}

/**
 * Parses the count of HRANDFIELD, SRANDMEMBER or ZRANDMEMBER. Only `option` may follow the count.
 */
export function parseRandomMemberCount(args: readonly Buffer[], option: string): number {
  const count = parseInt64At(args, 1);
  if (count < -INT64_MAX) throw outOfRangeError(-INT64_MAX, INT64_MAX);
  if (args.length > 3 || (args.length === 3 && !isKeyword(args[2], option))) throw syntaxError();
  if (args.length === 3 && (count > INT64_MAX / 2n || count < -INT64_MAX / 2n)) {
    throw new ReplyError("ERR value is out of range");
  }
  return Number(count);
}

/** Returns `count`, or throws if the sample would be too large. Call it only if the key exists. */
export function validateRandomMemberCount(count: number): number {
  if (count < -REPEATED_MAX) throw new TransactionAbortError("ERR value is out of range");
  return count;
}

/** Parses the LIMIT option of SINTERCARD and ZINTERCARD, starting at `args[from]`. */
export function parseCardinalityLimit(args: readonly Buffer[], from: number): number {
  let limit = 0;
  for (let at = from; at < args.length; at += 2) {
    if (!isKeyword(args[at], "LIMIT") || at + 1 === args.length) throw syntaxError();
    limit = parseIntegerWithMinimum(args, at + 1, {
      lowest: 0,
      error: "ERR LIMIT can't be negative",
    });
  }
  return limit;
}

/** Counts the items other than undefined, stopping at `limit`. A limit of 0 means no limit. */
export function* countUpTo(items: Iterable<unknown>, limit: number): Steps<number> {
  const meter = new StepMeter();
  let count = 0;
  for (const item of items) {
    if (item !== undefined && ++count === limit) break;
    if (meter.add(0)) yield;
  }
  return count;
}
