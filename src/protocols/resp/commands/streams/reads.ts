/** Implements XREAD and XREADGROUP. */
import { keyFromBytes } from "../../../../base/key.ts";
import type { Key } from "../../../../base/key.ts";
import { StepMeter } from "../../../../base/steps.ts";
import type { Steps } from "../../../../base/steps.ts";
import { keyTypeFromHeader, keyTypeCodes } from "../../../../models/keys/header.ts";
import { findLiveKeyHeader } from "../../../../models/keys/keys.ts";
import type { KeyOperationContext } from "../../../../models/keys/keys.ts";
import { ResultSizeLimiter } from "../../../../models/keys/result-limit.ts";
import { ConsumerGroup } from "../../../../models/keys/streams/consumer-group.ts";
import { redeliverPending, deliverNewEntries } from "../../../../models/keys/streams/deliveries.ts";
import type { GroupReadRequest } from "../../../../models/keys/streams/deliveries.ts";
import { highestStreamId, lowestStreamId } from "../../../../models/keys/streams/stream-id.ts";
import type { StreamId } from "../../../../models/keys/streams/stream-id.ts";
import { Stream, collectStreamEntries } from "../../../../models/keys/streams/stream.ts";
import type { StreamEntry } from "../../../../models/keys/streams/stream.ts";
import type { Transaction } from "../../../../shard/transaction.ts";
import type { ReadView } from "../../../../store/base-tree.ts";
import type { RespClient } from "../../command.ts";
import { ReplyError, syntaxError } from "../../reply-error.ts";
import type { ReplyWriter } from "../../reply-writer.ts";
import { runSlicedRead, runSlicedWrite } from "../../sliced-commands.ts";
import type { SteppedReply } from "../../sliced-commands.ts";
import {
  argumentAt,
  defineCommands,
  parseIntegerAt,
  isKeyword,
  keyArgumentAt,
  upperCaseArgumentAt,
} from "../arguments.ts";
import { validateBlockTimeout } from "../blocking.ts";
import { replyInSlicesOrBlock } from "../sliced-blocking.ts";
import {
  parseClampedIntegerAt,
  requireStreamAndGroup,
  parseStreamIdAt,
  writeStreamEntriesInSteps,
  FEW_ENTRIES_MAX,
} from "./stream-arguments.ts";

/** The default COUNT of a read that was blocked, as in Redis. */
const WAITED_COUNT = 1_000;
/** The work of reading an entry, as a size for StepMeter. */
const ENTRY_WORK_BYTES = 256;
/** The number of arguments of each option. */
const optionArguments = new Map(Object.entries({ BLOCK: 1, COUNT: 1, GROUP: 2, NOACK: 0 }));
const type = keyTypeCodes.stream;

const errors = {
  timeout: "ERR timeout is not an integer or out of range",
  unbalanced:
    "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.",
  newWithoutGroup:
    "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> " +
    "<consumer> option.",
  lastInGroup:
    "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of " +
    "this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID " +
    "would just return an empty result set.",
  keyRemoved: "UNBLOCKED the stream key no longer exists",
  groupRemoved: "NOGROUP the consumer group this client was blocked on no longer exists",
};

export const streamReadCommands = defineCommands(
  { group: "stream", since: "5.0.0", findKeys },
  {
    xread: {
      arity: -4,
      itemArguments: 2,
      flags: ["readonly", "blocking", "movablekeys"],
      keySearch: afterStreams(1),
      summary: "Returns the entries after an id in each stream; can wait for them",
      run: xread,
    },
    xreadgroup: {
      arity: -7,
      itemArguments: 2,
      flags: ["write", "blocking", "movablekeys"],
      keySearch: afterStreams(4),
      summary: "Delivers new or pending entries to a consumer of a group; can wait for them",
      run: xreadgroup,
    },
  },
);

function afterStreams(startfrom: number) {
  return {
    begin: { type: "keyword", spec: { keyword: "STREAMS", startfrom } },
    find: { type: "range", spec: { lastkey: -1, keystep: 1, limit: 2 } },
  };
}

/**
 * Returns the index of an option. It steps over the values of other options, because a group or
 * consumer may be named STREAMS.
 */
export function indexOfXreadOption(args: readonly Buffer[], word: "STREAMS" | "BLOCK") {
  for (let at = 0; at < args.length;) {
    if (isKeyword(args[at], word)) return at;
    at += 1 + (optionArguments.get(upperCaseArgumentAt(args, at)) ?? args.length);
  }
  return undefined;
}

function findKeys(args: readonly Buffer[]): readonly number[] {
  const at = indexOfXreadOption(args, "STREAMS");
  if (at === undefined) return [];
  const length = (args.length - at - 1) / 2;
  return Number.isInteger(length) ? Array.from({ length }, (_, n) => at + 1 + n) : [];
}

interface ReadOptions {
  /** The timeout of BLOCK. If omitted, the command does not block. */
  timeoutMs?: number;
  /** The value of COUNT, or 0 if it was not given. */
  count: number;
  group?: Buffer;
  consumer: Key;
  noAck: boolean;
  /** The indexes of the key arguments. The ids follow the keys, in the same order. */
  readonly keyIndexes: readonly number[];
}

function parseOptions(args: readonly Buffer[], { hasGroup }: { hasGroup: boolean }): ReadOptions {
  const options: ReadOptions = { count: 0, consumer: "", noAck: false, keyIndexes: findKeys(args) };
  for (let at = 0; at < args.length; at++) {
    if (isKeyword(args[at], "STREAMS") && at + 1 < args.length) {
      if (options.keyIndexes.length === 0) throw new ReplyError(errors.unbalanced);
      return options;
    }
    const word = upperCaseArgumentAt(args, at);
    at += optionArguments.get(word) ?? args.length;
    if (at >= args.length) break;
    if (word === "BLOCK")
      options.timeoutMs = validateBlockTimeout(parseClampedIntegerAt(args, at, errors.timeout));
    else if (word === "COUNT") options.count = Math.max(0, parseIntegerAt(args, at));
    else if (!hasGroup) {
      const text = `The ${word} option is only supported by XREADGROUP. You called XREAD instead.`;
      throw new ReplyError(`ERR ${text}`);
    } else if (word === "NOACK") options.noAck = true;
    else {
      options.group = argumentAt(args, at - 1);
      options.consumer = keyArgumentAt(args, at);
    }
  }
  throw syntaxError();
}

interface Found {
  readonly key: Key;
  readonly entries: readonly StreamEntry[];
}

interface ReadCommand {
  readonly args: readonly Buffer[];
  readonly options: ReadOptions;
}

interface PlainRead extends ReadCommand {
  /** Receives the id after which each stream was read, because "$" changes while a command waits. */
  readonly lastSeen: Map<Key, StreamId>;
}

function xread(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const options = parseOptions(args, { hasGroup: false });
  const { keyIndexes, count, timeoutMs } = options;
  // Before blocking, also read entries that are written but not yet durable: they would not wake
  // the client later.
  if (timeoutMs !== undefined) client.session.seeNewest();
  const lastSeen = new Map<Key, StreamId>();
  return replyInSlicesOrBlock(client, reply, {
    args,
    keys: keyIndexes.map((keyIndex) => keyArgumentAt(args, keyIndex)),
    type,
    timeoutMs,
    first: () =>
      runSlicedRead(client, (view, keys) => readStreams(view, keys, { args, options, lastSeen })),
    attempt: (key) => {
      const read = {
        key,
        after: lastSeen.get(key) ?? highestStreamId,
        count: count || WAITED_COUNT,
      };
      return runSlicedRead(client, (view, keys) => readAfterWait(view, keys, read));
    },
  });
}

function* readStreams(
  view: ReadView,
  keys: KeyOperationContext,
  { args, options: { keyIndexes, count }, lastSeen }: PlainRead,
): Steps<SteppedReply | undefined> {
  const limit = new ResultSizeLimiter();
  const meter = new StepMeter();
  const found: Found[] = [];
  for (const keyIndex of keyIndexes) {
    const key = keyArgumentAt(args, keyIndex);
    const at = keyIndex + keyIndexes.length;
    const stream = Stream.read(view, keys, key);
    if (isKeyword(args[at], ">")) throw new ReplyError(errors.newWithoutGroup);
    const after = isKeyword(args[at], "$")
      ? (stream?.state.lastId ?? lowestStreamId)
      : parseStreamIdAt(args, at);
    if (!lastSeen.has(key)) lastSeen.set(key, after);
    const entries = yield* collectStreamEntries(
      stream?.after(after, count || Infinity, limit) ?? [],
    );
    if (entries.length > 0) found.push({ key, entries });
    if (meter.add(entries.length * ENTRY_WORK_BYTES)) yield;
  }
  return foundReply(found);
}

function* readAfterWait(
  view: ReadView,
  keys: KeyOperationContext,
  { key, after, count }: { readonly key: Key; readonly after: StreamId; readonly count: number },
): Steps<SteppedReply | undefined> {
  const entries = yield* collectStreamEntries(
    Stream.read(view, keys, key)?.after(after, count) ?? [],
  );
  return entries.length === 0 ? undefined : foundReply([{ key, entries }]);
}

function xreadgroup(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const options = parseOptions(args, { hasGroup: true });
  const { keyIndexes, timeoutMs, group: name, count } = options;
  if (name === undefined) throw new ReplyError("ERR Missing GROUP option for XREADGROUP");
  const names = keyIndexes.map((keyIndex) => keyArgumentAt(args, keyIndex));
  const group = keyFromBytes(name);
  return replyInSlicesOrBlock(client, reply, {
    args,
    keys: names,
    type,
    timeoutMs,
    noticesRemoval: true,
    group,
    first: () =>
      runSlicedWrite(client, {
        keys: names,
        isShort: names.length * (count || Infinity) <= FEW_ENTRIES_MAX,
        steps: (tx, keys) => deliverFromStreams(tx, keys, { args, options, name }),
      }),
    attempt: (key) => {
      requireStream(client, key);
      return runSlicedWrite(client, {
        keys: [key],
        isShort: (count || WAITED_COUNT) <= FEW_ENTRIES_MAX,
        steps: (tx, keys) =>
          deliverAfterWait(tx, keys, { key, group, read: groupRead(options, WAITED_COUNT) }),
      });
    },
  });
}

function groupRead(
  { consumer, noAck, count }: ReadOptions,
  defaultCount: number,
): GroupReadRequest {
  const limit = new ResultSizeLimiter();
  return { consumer, noAck, count: count || defaultCount, limit, meter: new StepMeter() };
}

function* deliverFromStreams(
  tx: Transaction,
  keys: KeyOperationContext,
  { args, options, name }: ReadCommand & { readonly name: Buffer },
): Steps<SteppedReply | undefined> {
  const { keyIndexes } = options;
  const read = groupRead(options, Infinity);
  const found: Found[] = [];
  for (const keyIndex of keyIndexes) {
    const key = keyArgumentAt(args, keyIndex);
    const at = keyIndex + keyIndexes.length;
    const group = requireStreamAndGroup(
      Stream.find(tx, keys, key),
      [argumentAt(args, keyIndex), name],
      " in XREADGROUP with GROUP option",
    );
    if (isKeyword(args[at], "$")) throw new ReplyError(errors.lastInGroup);
    const after = isKeyword(args[at], ">") ? highestStreamId : parseStreamIdAt(args, at);
    const isNew = after === highestStreamId;
    const entries = yield* isNew
      ? deliverNewEntries(tx, group, read)
      : redeliverPending(tx, group, { ...read, after });
    if (!isNew || entries.length > 0) found.push({ key, entries });
    if (read.meter.add(ENTRY_WORK_BYTES)) yield;
  }
  return foundReply(found);
}

function* deliverAfterWait(
  tx: Transaction,
  keys: KeyOperationContext,
  request: { readonly key: Key; readonly group: Key; readonly read: GroupReadRequest },
): Steps<SteppedReply | undefined> {
  const { key, read } = request;
  const stream = Stream.find(tx, keys, key);
  if (stream === undefined) throw new ReplyError(errors.keyRemoved);
  const group = ConsumerGroup.find(stream, request.group);
  if (group === undefined) throw new ReplyError(errors.groupRemoved);
  const entries = yield* deliverNewEntries(tx, group, read);
  return entries.length === 0 ? undefined : foundReply([{ key, entries }]);
}

function requireStream({ session }: RespClient, key: Key): void {
  const header = findLiveKeyHeader(session.view(), session.keys(), key);
  if (header === undefined || keyTypeFromHeader(header) !== type)
    throw new ReplyError(errors.keyRemoved);
}

function foundReply(found: readonly Found[]): SteppedReply | undefined {
  return found.length === 0 ? undefined : (reply) => writeFound(reply, found);
}

function* writeFound(reply: ReplyWriter, found: readonly Found[]): Steps<void> {
  if (reply.version === 3) reply.map(found.length);
  else reply.array(found.length);
  const meter = new StepMeter();
  for (const { key, entries } of found) {
    const before = reply.length;
    if (reply.version === 2) reply.array(2);
    reply.binary(key);
    yield* writeStreamEntriesInSteps(reply, entries);
    if (meter.add(reply.length - before)) yield;
  }
}
