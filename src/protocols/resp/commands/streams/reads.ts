/** Implements XREAD and XREADGROUP. */
import { keyFromBytes } from "../../../../base/key.ts";
import type { Key } from "../../../../base/key.ts";
import { finishSteps, StepMeter } from "../../../../base/steps.ts";
import type { Steps } from "../../../../base/steps.ts";
import { keyTypeFromHeader, keyTypeCodes } from "../../../../models/keys/header.ts";
import { findLiveKeyHeader } from "../../../../models/keys/keys.ts";
import type { KeyOperationContext } from "../../../../models/keys/keys.ts";
import { ResultSizeLimiter } from "../../../../models/keys/result-limit.ts";
import { ConsumerGroup } from "../../../../models/keys/streams/consumer-group.ts";
import { redeliverPending, deliverNewEntries } from "../../../../models/keys/streams/deliveries.ts";
import { highestStreamId, lowestStreamId } from "../../../../models/keys/streams/stream-id.ts";
import type { StreamId } from "../../../../models/keys/streams/stream-id.ts";
import { Stream, collectStreamEntries } from "../../../../models/keys/streams/stream.ts";
import type { StreamEntry } from "../../../../models/keys/streams/stream.ts";
import type { ReadView } from "../../../../store/base-tree.ts";
import type { RespClient } from "../../command.ts";
import { ReplyError, syntaxError } from "../../reply-error.ts";
import type { ReplyWriter } from "../../reply-writer.ts";
import { runSlicedRead } from "../../sliced-commands.ts";
import type { SteppedReply } from "../../sliced-commands.ts";
import {
  argumentAt,
  defineCommands,
  parseIntegerAt,
  isKeyword,
  keyArgumentAt,
  upperCaseArgumentAt,
} from "../arguments.ts";
import { validateBlockTimeout, blockUntilKeysHaveData } from "../blocking.ts";
import { replyInSlicesOrBlock } from "../sliced-blocking.ts";
import {
  mutateStream,
  parseClampedIntegerAt,
  requireStreamAndGroup,
  parseStreamIdAt,
  writeStreamEntriesInSteps,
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

function xread(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const { keyIndexes, count, timeoutMs } = parseOptions(args, { hasGroup: false });
  // Before blocking, also read entries that are written but not yet durable: they would not wake
  // the client later.
  if (timeoutMs !== undefined) client.session.seeNewest();
  const lastSeen = new Map<Key, StreamId>();
  function* readAll(view: ReadView, keys: KeyOperationContext): Steps<SteppedReply | undefined> {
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
      const later = stream?.after(after, count || Infinity, limit) ?? [];
      const entries = yield* collectStreamEntries(later);
      if (entries.length > 0) found.push({ key, entries });
      if (meter.add(entries.length * ENTRY_WORK_BYTES)) yield;
    }
    return foundReply(found);
  }
  return replyInSlicesOrBlock(client, reply, {
    args,
    keys: keyIndexes.map((keyIndex) => keyArgumentAt(args, keyIndex)),
    type,
    timeoutMs,
    first: () => runSlicedRead(client, readAll),
    attempt: (key) =>
      runSlicedRead(client, function* (view, keys) {
        const after = lastSeen.get(key) ?? highestStreamId;
        const later = Stream.read(view, keys, key)?.after(after, count || WAITED_COUNT) ?? [];
        const entries = yield* collectStreamEntries(later);
        return entries.length === 0 ? undefined : foundReply([{ key, entries }]);
      }),
  });
}

function xreadgroup(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const options = parseOptions(args, { hasGroup: true });
  const { keyIndexes, timeoutMs, group: name, consumer, noAck } = options;
  if (name === undefined) throw new ReplyError("ERR Missing GROUP option for XREADGROUP");
  const read = {
    consumer,
    noAck,
    count: options.count || Infinity,
    limit: new ResultSizeLimiter(),
  };
  const keys = client.session.keys();
  const found = client.session.write((tx) => {
    return keyIndexes.flatMap((keyIndex) => {
      const key = keyArgumentAt(args, keyIndex);
      const at = keyIndex + keyIndexes.length;
      const names = [argumentAt(args, keyIndex), name];
      const group = requireStreamAndGroup(
        Stream.find(tx, keys, key),
        names,
        " in XREADGROUP with GROUP option",
      );
      if (isKeyword(args[at], "$")) throw new ReplyError(errors.lastInGroup);
      const after = isKeyword(args[at], ">") ? highestStreamId : parseStreamIdAt(args, at);
      if (after !== highestStreamId)
        return { key, entries: redeliverPending(tx, group, { ...read, after }) };
      const entries = deliverNewEntries(tx, group, read);
      return entries.length === 0 ? [] : { key, entries };
    });
  });
  if (found.length > 0 || timeoutMs === undefined) return writeFound(reply, found);
  return blockUntilKeysHaveData<Found[]>(client, args, {
    keys: keyIndexes.map((keyIndex) => keyArgumentAt(args, keyIndex)),
    type,
    timeoutMs,
    noticesRemoval: true,
    group: keyFromBytes(name),
    attempt: (key) => {
      requireStream(client, key);
      const entries = mutateStream(client, key, (tx, stream) => {
        const group = stream && ConsumerGroup.find(stream, keyFromBytes(name));
        if (group === undefined) throw new ReplyError(errors.groupRemoved);
        return deliverNewEntries(tx, group, { ...read, count: options.count || WAITED_COUNT });
      });
      return entries.length === 0 ? undefined : [{ key, entries }];
    },
    answer: (later) => writeFound(reply, later),
  });
}

function requireStream({ session }: RespClient, key: Key): void {
  const header = findLiveKeyHeader(session.view(), session.keys(), key);
  if (header === undefined || keyTypeFromHeader(header) !== type)
    throw new ReplyError(errors.keyRemoved);
}

function writeFound(reply: ReplyWriter, found: readonly Found[] = []): void {
  const steps = foundReply(found)?.(reply);
  if (steps === undefined) reply.nullArray();
  else finishSteps(steps);
}

function foundReply(found: readonly Found[]): SteppedReply | undefined {
  if (found.length === 0) return undefined;
  return function* (reply) {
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
  };
}
