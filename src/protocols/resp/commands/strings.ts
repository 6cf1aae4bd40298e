/** Implements the string commands of Redis 7. The bitmap commands are in bits.ts. */
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { KeyCommandError, decrementOverflowMessage } from "../../../models/keys/key-error.ts";
import { headerBodyOffset } from "../../../models/keys/header.ts";
import { ResultSizeLimiter } from "../../../models/keys/result-limit.ts";
import {
  appendString,
  findStringHeaderRow,
  getAndDeleteString,
  getStringAndSetExpiry,
  getString,
  getStringIfAny,
  incrementFloat,
  incrementString,
  overwriteStringRange,
  setStrings,
  setStringsIfAllAbsent,
  setString,
  setStringWithOptions,
  substring,
} from "../../../models/keys/strings.ts";
import type { StringPairs } from "../../../models/keys/strings.ts";
import type { ExpiryUpdate, KeyOperationContext } from "../../../models/keys/keys.ts";
import type { SetStringResult } from "../../../models/keys/strings.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { RespClient } from "../command.ts";
import { arityError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import {
  allKeyPositions,
  argumentAt,
  alternatingKeyPositions,
  defineCommands,
  firstKeyPositions,
  firstTwoKeyPositions,
  parseInt64At,
  parseIntegerAt,
  keyArgumentAt,
  fastReadFlags,
  slowReadFlags,
  fastRemoveFlags,
  fastWriteFlags,
  slowWriteFlags,
} from "./arguments.ts";
import { parsePositiveExpiry, parseSetOptions } from "./expiry-options.ts";
import type { ParsedSetOptions, ExpiryFormat } from "./expiry-options.ts";
import { handleLcsCommand } from "./lcs.ts";
import { bulksReply, keyArguments, writeInSlices, slicedReadHandler } from "../sliced-commands.ts";
import type { SteppedReply } from "../sliced-commands.ts";

export const stringCommands = defineCommands(
  { group: "string", keys: firstKeyPositions },
  {
    get: {
      arity: 2,
      flags: fastReadFlags,
      since: "1.0.0",
      summary: "Returns the string of a key",
      run: get,
    },
    set: {
      arity: -3,
      flags: slowWriteFlags,
      since: "1.0.0",
      summary: "Stores a string, whatever the key held before",
      run: set,
    },
    setnx: {
      arity: 3,
      flags: fastWriteFlags,
      since: "1.0.0",
      summary: "Stores a string if the key does not exist",
      run: setnx,
    },
    setex: {
      arity: 4,
      flags: slowWriteFlags,
      since: "2.0.0",
      summary: "Stores a string with a time to live in seconds",
      run: (client, args, reply) =>
        setExpiring(client, args, { reply, unitMs: 1000, name: "setex" }),
    },
    psetex: {
      arity: 4,
      flags: slowWriteFlags,
      since: "2.6.0",
      summary: "Stores a string with a time to live in milliseconds",
      run: (client, args, reply) => setExpiring(client, args, { reply, unitMs: 1, name: "psetex" }),
    },
    getex: {
      arity: -2,
      flags: fastRemoveFlags,
      since: "6.2.0",
      summary: "Returns the string of a key and sets its expiry time",
      run: getex,
    },
    getdel: {
      arity: 2,
      flags: fastRemoveFlags,
      since: "6.2.0",
      summary: "Returns the string of a key and removes the key",
      run: getdel,
    },
    getset: {
      arity: 3,
      flags: fastWriteFlags,
      since: "1.0.0",
      summary: "Stores a string and returns the previous one",
      run: getset,
    },
    mget: {
      arity: -2,
      flags: fastReadFlags,
      since: "1.0.0",
      summary: "Returns the strings of several keys",
      keys: allKeyPositions,
      run: slicedReadHandler(mget),
    },
    mset: {
      arity: -3,
      flags: slowWriteFlags,
      since: "1.0.1",
      summary: "Stores several strings at once",
      keys: alternatingKeyPositions,
      run: mset,
    },
    msetnx: {
      arity: -3,
      flags: slowWriteFlags,
      since: "1.0.1",
      summary: "Stores several strings if none of the keys exists",
      keys: alternatingKeyPositions,
      run: msetnx,
    },
    append: {
      arity: 3,
      flags: fastWriteFlags,
      since: "2.0.0",
      summary: "Appends to a string and returns its length",
      run: append,
    },
    strlen: {
      arity: 2,
      flags: fastReadFlags,
      since: "2.2.0",
      summary: "Returns the length of a string",
      run: strlen,
    },
    getrange: {
      arity: 4,
      flags: slowReadFlags,
      since: "2.4.0",
      summary: "Returns a part of a string",
      run: getrange,
    },
    substr: {
      arity: 4,
      flags: slowReadFlags,
      since: "1.0.0",
      summary: "Returns a part of a string; the old form of GETRANGE",
      run: getrange,
    },
    setrange: {
      arity: 4,
      flags: slowWriteFlags,
      since: "2.2.0",
      summary: "Overwrites a part of a string and returns its length",
      run: setrange,
    },
    incr: {
      arity: 2,
      flags: fastWriteFlags,
      since: "1.0.0",
      summary: "Adds one to an integer",
      run: (client, args, reply) => increment(client, keyArgumentAt(args, 0), { reply, by: 1n }),
    },
    decr: {
      arity: 2,
      flags: fastWriteFlags,
      since: "1.0.0",
      summary: "Subtracts one from an integer",
      run: (client, args, reply) => increment(client, keyArgumentAt(args, 0), { reply, by: -1n }),
    },
    incrby: {
      arity: 3,
      flags: fastWriteFlags,
      since: "1.0.0",
      summary: "Adds to an integer",
      run: (client, args, reply) => {
        increment(client, keyArgumentAt(args, 0), { reply, by: parseInt64At(args, 1) });
      },
    },
    decrby: {
      arity: 3,
      flags: fastWriteFlags,
      since: "1.0.0",
      summary: "Subtracts from an integer",
      run: decrby,
    },
    incrbyfloat: {
      arity: 3,
      flags: fastWriteFlags,
      since: "2.6.0",
      summary: "Adds to a floating-point number",
      run: incrbyfloat,
    },
    lcs: {
      arity: -3,
      flags: slowReadFlags,
      since: "7.0.0",
      summary: "Finds the longest common subsequence of two strings",
      keys: firstTwoKeyPositions,
      run: handleLcsCommand,
    },
  },
);

function get({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const row = findStringHeaderRow(session.view(), session.keys(), keyArgumentAt(args, 0));
  if (row === undefined) reply.null();
  else reply.bulkFrom(row, headerBodyOffset(row));
}

function set({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const key = keyArgumentAt(args, 0);
  const value = argumentAt(args, 1);
  const at = session.keys();
  if (args.length === 2) {
    session.write((tx) => setString(tx, at, { key, value }));
    reply.ok();
    return;
  }
  const words = parseSetOptions(args, 2, "set");
  const expiry = newExpiry(words, { now: session.ttlOrigin(at.now), command: "set" });
  const { only, get: wantsOld } = words;
  const options = { key, value, expiry: words.keep ? "keep" : expiry, wantsOld } as const;
  const result = session.write((tx): SetStringResult => {
    return setStringWithOptions(tx, at, only === undefined ? options : { ...options, only });
  });
  if (wantsOld) reply.bulkOrNull(result.old);
  else if (result.stored) reply.ok();
  else reply.null();
}

/** Returns the expiry time that the options request, or "none". */
function newExpiry(
  { time, form }: ParsedSetOptions,
  { now, command }: { readonly now: number; readonly command: string },
): number | "none" {
  if (time === undefined || form === undefined) return "none";
  return parsePositiveExpiry(time, { form, now, command });
}

function setnx({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const at = session.keys();
  const key = keyArgumentAt(args, 0);
  const value = argumentAt(args, 1);
  const { stored } = session.write((tx) => {
    return setStringWithOptions(tx, at, { key, value, expiry: "none", only: "absent" });
  });
  reply.integer(stored ? 1 : 0);
}

function setExpiring(
  { session }: RespClient,
  args: readonly Buffer[],
  form: { readonly reply: ReplyWriter; readonly unitMs: 1 | 1000; readonly name: string },
): void {
  const at = session.keys();
  const time: ExpiryFormat = { unitMs: form.unitMs, absolute: false };
  const expiry = parsePositiveExpiry(argumentAt(args, 1), {
    form: time,
    now: session.ttlOrigin(at.now),
    command: form.name,
  });
  const change = { key: keyArgumentAt(args, 0), value: argumentAt(args, 2), expiry };
  session.write((tx) => setStringWithOptions(tx, at, change));
  form.reply.ok();
}

function getex({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const words = parseSetOptions(args, 1, "getex");
  const at = session.keys();
  const key = keyArgumentAt(args, 0);
  const value = getString(session.view(), at, key);
  if (value === undefined || (words.form === undefined && !words.persist)) {
    reply.bulkOrNull(value);
    return;
  }
  const now = session.ttlOrigin(at.now);
  const expiry: ExpiryUpdate = newExpiry(words, { now, command: "getex" });
  reply.bulkOrNull(session.write((tx) => getStringAndSetExpiry(tx, at, { key, expiry })));
}

function getdel({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const at = session.keys();
  reply.bulkOrNull(session.write((tx) => getAndDeleteString(tx, at, keyArgumentAt(args, 0))));
}

function getset({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const at = session.keys();
  const key = keyArgumentAt(args, 0);
  const value = argumentAt(args, 1);
  const { old } = session.write((tx) => {
    return setStringWithOptions(tx, at, { key, value, expiry: "none", wantsOld: true });
  });
  reply.bulkOrNull(old);
}

function* mget(
  view: ReadView,
  keys: KeyOperationContext,
  args: readonly Buffer[],
): Steps<SteppedReply> {
  const values: (Buffer | undefined)[] = [];
  const limit = new ResultSizeLimiter(Infinity);
  const meter = new StepMeter();
  for (let at = 0; at < args.length; at++) {
    const value = getStringIfAny(view, keys, keyArgumentAt(args, at));
    limit.add(value?.length ?? 0);
    values.push(value);
    if (meter.add(value?.length ?? 0)) yield;
  }
  return bulksReply(values);
}

function pairsOf(args: readonly Buffer[], name: string): StringPairs {
  if (args.length % 2 !== 0) throw arityError(name);
  return { [Symbol.iterator]: () => iteratePairs(args) };
}

function* iteratePairs(args: readonly Buffer[]): Iterator<[string, Buffer]> {
  for (let at = 0; at < args.length; at += 2)
    yield [keyArgumentAt(args, at), argumentAt(args, at + 1)];
}

function mset(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const pairs = pairsOf(args, "mset");
  return writeInSlices(
    client,
    { keys: keyArguments(args, 2), steps: (tx, keys) => setStrings(tx, keys, pairs) },
    () => reply.ok(),
  );
}

function msetnx(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const pairs = pairsOf(args, "msetnx");
  return writeInSlices(
    client,
    { keys: keyArguments(args, 2), steps: (tx, keys) => setStringsIfAllAbsent(tx, keys, pairs) },
    (isStored) => reply.integer(isStored ? 1 : 0),
  );
}

function append({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const at = session.keys();
  const change = { key: keyArgumentAt(args, 0), value: argumentAt(args, 1) };
  reply.integer(session.write((tx) => appendString(tx, at, change)));
}

function strlen({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  reply.integer(getString(session.view(), session.keys(), keyArgumentAt(args, 0))?.length ?? 0);
}

function getrange({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const start = parseIntegerAt(args, 1);
  const end = parseIntegerAt(args, 2);
  const value = getString(session.view(), session.keys(), keyArgumentAt(args, 0));
  reply.bulk(value === undefined ? noBytes : substring(value, start, end));
}

function setrange({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const at = session.keys();
  const write = {
    key: keyArgumentAt(args, 0),
    offset: parseIntegerAt(args, 1),
    value: argumentAt(args, 2),
  };
  reply.integer(session.write((tx) => overwriteStringRange(tx, at, write)));
}

function increment(
  { session }: RespClient,
  key: string,
  { reply, by }: { readonly reply: ReplyWriter; readonly by: bigint },
): void {
  const at = session.keys();
  reply.integer(session.write((tx) => incrementString(tx, at, { key, by })));
}

function decrby(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const by = parseInt64At(args, 1);
  if (by === -(2n ** 63n)) throw new KeyCommandError(decrementOverflowMessage);
  increment(client, keyArgumentAt(args, 0), { reply, by: -by });
}

function incrbyfloat({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const at = session.keys();
  const change = { key: keyArgumentAt(args, 0), by: argumentAt(args, 1) };
  reply.binary(session.write((tx) => incrementFloat(tx, at, change)));
}

const noBytes = Buffer.alloc(0);
