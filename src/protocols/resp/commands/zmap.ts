/**
 * Implements the ordered map commands. Each namespace has one map of binary keys and values, sorted
 * by key.
 */
import type { KeyRange } from "../../../engine/auth/key-range.ts";
import { estimateZMapRangeBytes } from "../../../models/zmap/estimate-size.ts";
import { createAtomicMutation, mutationKinds } from "../../../models/zmap/mutations.ts";
import { keySelectors, resolveKeySelector } from "../../../models/zmap/scan.ts";
import type { KeySelector } from "../../../models/zmap/scan.ts";
import {
  modifyZMapValueWithoutRead,
  deleteZMapKey,
  deleteZMapRange,
  getZMapValue,
  getZMapRange,
  setZMapValue,
} from "../../../models/zmap/zmap.ts";
import type { Key } from "../../../base/key.ts";
import type { Steps } from "../../../base/steps.ts";
import type { RespClient } from "../command.ts";
import { arityError, notAnIntegerError, ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { arrayReply, readInSlices } from "../sliced-commands.ts";
import type { SteppedReply } from "../sliced-commands.ts";
import {
  argumentAt,
  defineCommands,
  firstKeyPositions,
  keyArgumentAt,
  fastReadFlags,
  slowReadFlags,
  fastRemoveFlags,
  slowRemoveFlags,
  upperCaseArgumentAt,
  fastWriteFlags,
} from "./arguments.ts";

const since = "0.2.0";

/** The name and categories of ZGETRANGE in ACL rules. */
const rangeCommand = { command: "zgetrange", categories: ["read", "zmap", "slow"] };
/**
 * The maximum number of arguments of ZGETRANGE: two bounds, three options with values, and REVERSE.
 */
const RANGE_ARGUMENTS_MAX = 9;

export const zmapCommands = defineCommands(
  { group: "zmap", since, keys: firstKeyPositions },
  {
    ZSET: {
      arity: 3,
      flags: fastWriteFlags,
      summary: "Stores a value under a key",
      run: ({ session }, args, reply) => {
        const entry = { key: keyArgumentAt(args, 0), value: argumentAt(args, 1) };
        const space = session.zmap;
        session.write((tx) => setZMapValue(tx, space, entry));
        reply.ok();
      },
    },
    ZGET: {
      arity: 2,
      flags: fastReadFlags,
      summary: "Returns the value under a key",
      run: ({ session }, args, reply) => {
        const space = session.zmap;
        reply.bulkOrNull(getZMapValue(session.view(), space, keyArgumentAt(args, 0)));
      },
    },
    ZDEL: {
      arity: 2,
      flags: fastRemoveFlags,
      summary: "Deletes a key, if it exists",
      run: ({ session }, args, reply) => {
        const space = session.zmap;
        session.write((tx) => deleteZMapKey(tx, space, keyArgumentAt(args, 0)));
        reply.ok();
      },
    },
    ZDELRANGE: {
      arity: 3,
      flags: slowRemoveFlags,
      summary: "Deletes a range of keys; the end is exclusive",
      keys: "none",
      findRange: halfOpenRange,
      run: ({ session }, args, reply) => {
        const space = session.zmap;
        session.write((tx) =>
          deleteZMapRange(tx, space, { begin: endAt(args, 0), end: endAt(args, 1) }),
        );
        reply.ok();
      },
    },
    ZGETRANGE: {
      arity: -3,
      flags: slowReadFlags,
      summary: "Returns the keys and values of a range, in order",
      keys: "none",
      findRange: selectedRange,
      run: getRange,
    },
    ZGETKEY: {
      arity: -2,
      flags: fastReadFlags,
      summary: "Returns the key that a key selector selects",
      run: getKey,
    },
    ZGETRANGESIZE: {
      arity: 3,
      flags: slowReadFlags,
      summary: "Estimates the size of a range, in bytes",
      keys: "none",
      findRange: halfOpenRange,
      run: getRangeSize,
    },
    ZMUTATE: {
      arity: 4,
      flags: fastWriteFlags,
      summary: "Applies an atomic operation to a value, without conflicts",
      run: mutate,
    },
  },
);

const endOption = "END_KEY_SELECTOR";

/** Parses a range bound. Returns undefined for `*`, which means unbounded. */
function endAt(args: readonly Buffer[], at: number): Key | undefined {
  const end = keyArgumentAt(args, at);
  return end === "*" ? undefined : end;
}

function halfOpenRange(args: readonly Buffer[]): KeyRange {
  return { begin: endAt(args, 0), end: endAt(args, 1) };
}

/**
 * Returns the key range that ZGETRANGE needs permission for. The end is inclusive unless a selector
 * excludes it. A selector can move the start further back, but getRange() limits that to readable
 * keys.
 */
function selectedRange(args: readonly Buffer[]): KeyRange {
  const { begin, end } = halfOpenRange(args);
  const at = args.findIndex((_, index) => index > 1 && optionAt(args, index) === endOption);
  const isIn = at < 0 || args[at + 1]?.toString("latin1").toLowerCase() === "first_greater_than";
  return { begin, end: end === undefined || !isIn ? end : `${end}\0` };
}

interface RangeOptions {
  readonly limit?: number;
  readonly reverse?: boolean;
  readonly beginSelector?: KeySelector;
  readonly endSelector?: KeySelector;
}

function getRange(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  if (args.length > RANGE_ARGUMENTS_MAX) throw arityError("ZGETRANGE");
  const { session, account } = client;
  const space = session.zmap;
  const { begin, end } = halfOpenRange(args);
  const range = {
    begin,
    end,
    ...rangeOptions(args),
    within:
      begin === undefined ? undefined : account.access.readableRangeAround(begin, rangeCommand),
  };
  return readInSlices(client, reply, function* (view) {
    return arrayReply(yield* getZMapRange(view, space, range), (out, { key, value }) => {
      out.array(2);
      out.binary(key);
      out.bulk(value);
    });
  });
}

function rangeOptions(args: readonly Buffer[]): RangeOptions {
  const options: { -readonly [Name in keyof RangeOptions]: RangeOptions[Name] } = {};
  for (let at = 2; at < args.length; at++) {
    const word = optionAt(args, at);
    switch (word) {
      case "LIMIT":
        refuseTwice(word, options.limit);
        options.limit = limitAt(args, ++at);
        break;
      case "REVERSE":
        refuseTwice(word, options.reverse);
        options.reverse = true;
        break;
      case "BEGIN_KEY_SELECTOR":
        refuseTwice(word, options.beginSelector);
        options.beginSelector = selectorAt(args, ++at);
        break;
      case endOption:
        refuseTwice(word, options.endSelector);
        options.endSelector = selectorAt(args, ++at);
        break;
      default:
        throw unknownArgument(args, at);
    }
  }
  return options;
}

function getRangeSize(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const space = client.session.zmap;
  return readInSlices(client, reply, function* (view) {
    const bytes = yield* estimateZMapRangeBytes(view, space, halfOpenRange(args));
    return (out) => out.integer(bytes);
  });
}

function getKey(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  if (args.length > 3) throw arityError("ZGETKEY");
  let selector: KeySelector = "first_greater_or_equal";
  if (args.length > 1) {
    if (optionAt(args, 1) !== "KEY_SELECTOR") throw unknownArgument(args, 1);
    selector = selectorAt(args, 2);
  }
  const space = client.session.zmap;
  const key = keyArgumentAt(args, 0);
  const query = { key, selector, within: client.account.access.readableRangeAround(key) };
  return readInSlices(client, reply, (view) => keyReply(resolveKeySelector(view, space, query)));
}

function* keyReply(search: Steps<Key | undefined>): Steps<SteppedReply> {
  const found = yield* search;
  return (out) => (found === undefined ? out.null() : out.binary(found));
}

function mutate({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const word = upperCaseArgumentAt(args, 2);
  const kind = mutationKinds.find((known) => known === word);
  if (kind === undefined) {
    throw new ReplyError(`ERR Unknown mutation type: '${argumentAt(args, 2).toString("latin1")}'`);
  }
  // Copy the argument, because it points into the input buffer and a transaction may retain it.
  const param = Buffer.from(argumentAt(args, 1));
  const change = {
    key: keyArgumentAt(args, 0),
    change: createAtomicMutation(kind, param),
    heldBytes: param.length,
  };
  const space = session.zmap;
  session.write((tx) => modifyZMapValueWithoutRead(tx, space, change));
  reply.ok();
}

/** Returns an option name in upper case, treating "-" and "_" as equivalent. */
function optionAt(args: readonly Buffer[], at: number): string {
  return upperCaseArgumentAt(args, at).replaceAll("-", "_");
}

function refuseTwice(word: string, before: unknown): void {
  if (before !== undefined) throw new ReplyError(`ERR Duplicate '${word}' argument`);
}

function unknownArgument(args: readonly Buffer[], at: number): ReplyError {
  return new ReplyError(`ERR Unknown '${argumentAt(args, at).toString("latin1")}' argument`);
}

function limitAt(args: readonly Buffer[], at: number): number {
  const text = args[at]?.toString("latin1");
  if (text !== undefined && !/^[+-]?\d{1,10}$/.test(text)) throw notAnIntegerError();
  const limit = Number(text);
  if (limit > 0) return limit;
  throw new ReplyError("ERR LIMIT argument must be followed by a positive integer");
}

function selectorAt(args: readonly Buffer[], at: number): KeySelector {
  if (args[at] === undefined) {
    const option = argumentAt(args, at - 1).toString("latin1");
    throw new ReplyError(`ERR ${option} argument must be followed by a valid key selector`);
  }
  const word = upperCaseArgumentAt(args, at).toLowerCase();
  const selector = keySelectors.find((known) => known === word);
  if (selector !== undefined) return selector;
  throw new ReplyError(`ERR Unknown key selector: '${argumentAt(args, at).toString("latin1")}'`);
}
