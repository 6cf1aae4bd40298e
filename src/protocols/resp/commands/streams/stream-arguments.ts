/** Provides the argument parsers and reply writers that the stream commands share. */
import type { Key } from "../../../../base/key.ts";
import { forEachInSteps, mapInSteps } from "../../../../base/steps.ts";
import type { Steps } from "../../../../base/steps.ts";
import { parseInt64 } from "../../../../models/keys/numbers.ts";
import { ConsumerGroup } from "../../../../models/keys/streams/consumer-group.ts";
import {
  adjacentStreamId,
  highestStreamId,
  highestStreamIdHalf,
  formatStreamId,
  lowestStreamId,
  lowestStreamIdHalf,
  parseStreamId,
} from "../../../../models/keys/streams/stream-id.ts";
import type { StreamId } from "../../../../models/keys/streams/stream-id.ts";
import { Stream } from "../../../../models/keys/streams/stream.ts";
import type { StreamEntry } from "../../../../models/keys/streams/stream.ts";
import type { Transaction } from "../../../../shard/transaction.ts";
import type { RespClient } from "../../command.ts";
import { ReplyError } from "../../reply-error.ts";
import type { ReplyValue, ReplyWriter } from "../../reply-writer.ts";
import type { CommandWrite } from "../../sliced-commands.ts";
import { argumentAt, keyArgumentAt } from "../arguments.ts";

/** A command on up to this many entries never pauses. */
export const FEW_ENTRIES_MAX = 100;

export function throwInvalidStreamId(): never {
  throw new ReplyError("ERR Invalid stream ID specified as stream command argument");
}

export function parseStreamIdAt(args: readonly Buffer[], at: number): StreamId {
  return parseStreamId(keyArgumentAt(args, at)) ?? throwInvalidStreamId();
}

export function parseStreamIdsFrom(args: readonly Buffer[], from: number): Steps<StreamId[]> {
  let at = from;
  return mapInSteps(args.slice(from), () => parseStreamIdAt(args, at++));
}

/** Parses a stream id, "-" for the lowest id, or "+" for the highest id. */
export function parseStreamIdOrMinMax(text: string, sequence = lowestStreamIdHalf): StreamId {
  if (text === "-") return lowestStreamId;
  return text === "+" ? highestStreamId : (parseStreamId(text, sequence) ?? throwInvalidStreamId());
}

/** Parses a range bound into an inclusive id. A leading "(" makes the given id exclusive. */
export function parseStreamRangeBoundAt(
  args: readonly Buffer[],
  at: number,
  side: "start" | "end",
): StreamId {
  const text = keyArgumentAt(args, at);
  const sequence = side === "start" ? lowestStreamIdHalf : highestStreamIdHalf;
  if (!text.startsWith("(")) return parseStreamIdOrMinMax(text, sequence);
  const id = adjacentStreamId(
    parseStreamId(text.slice(1), sequence) ?? throwInvalidStreamId(),
    side === "start" ? 1 : -1,
  );
  if (id === undefined) throw new ReplyError(`ERR invalid ${side} ID for the interval`);
  return id;
}

/** Parses an integer, and caps it at Number.MAX_SAFE_INTEGER so that it can be stored exactly. */
export function parseClampedIntegerAt(args: readonly Buffer[], at: number, error?: string): number {
  return Math.min(Number(parseInt64(argumentAt(args, at), error)), Number.MAX_SAFE_INTEGER);
}

export function readStream({ session }: RespClient, key: Key): Stream | undefined {
  return Stream.read(session.view(), session.keys(), key);
}

export function mutateStream<T>(
  { session }: RespClient,
  key: Key,
  change: (tx: Transaction, stream: Stream | undefined) => T,
): T {
  const at = session.keys();
  return session.write((tx) => change(tx, Stream.find(tx, at, key)));
}

/** Returns the sliced write that changes the stream named by the first argument. */
export function streamWrite<T>(
  args: readonly Buffer[],
  change: (tx: Transaction, stream: Stream | undefined, args: readonly Buffer[]) => Steps<T>,
  entriesMax = Number.POSITIVE_INFINITY,
): CommandWrite<T> {
  const key = keyArgumentAt(args, 0);
  return {
    keys: [key],
    isShort: entriesMax <= FEW_ENTRIES_MAX,
    steps: (tx, keys) => change(tx, Stream.find(tx, keys, key), args),
  };
}

/** Works like streamWrite(), for a command that only removes entries or pending entries. */
export function streamRemoval<T>(...write: Parameters<typeof streamWrite<T>>): CommandWrite<T> {
  const removal = streamWrite(...write);
  // Most acknowledgements are short, and are spared the second object.
  return removal.isShort === true ? removal : { ...removal, isRemoval: true };
}

/** Returns the consumer group for the arguments `key group …`, or throws NOGROUP. */
export function requireStreamAndGroup(
  stream: Stream | undefined,
  args: readonly Buffer[],
  where = "",
) {
  const group = stream && ConsumerGroup.find(stream, keyArgumentAt(args, 1));
  if (group !== undefined) return group;
  const [key, name] = args.slice(0, 2).map(String);
  throw new ReplyError(`NOGROUP No such key '${key}' or consumer group '${name}'${where}`);
}

/**
 * Returns a consumer group of an existing stream, or throws the NOGROUP error of XGROUP and XINFO.
 */
export function requireGroup(stream: Stream, args: readonly Buffer[]): ConsumerGroup {
  const group = ConsumerGroup.find(stream, keyArgumentAt(args, 1));
  if (group !== undefined) return group;
  const [key, name] = args.slice(0, 2).map(String);
  throw new ReplyError(`NOGROUP No such consumer group '${name}' for key name '${key}'`);
}

export function streamEntryReply(entry: StreamEntry | undefined): ReplyValue {
  return entry && [formatStreamId(entry.id), entry.fields];
}

export function writeStreamEntriesInSteps(
  reply: ReplyWriter,
  entries: readonly StreamEntry[],
): Steps<void> {
  reply.array(entries.length);
  return forEachInSteps(entries, ({ id, fields }) => {
    const before = reply.length;
    reply.array(2);
    reply.binary(formatStreamId(id));
    if (fields === undefined) reply.nullArray();
    else reply.value(fields);
    return reply.length - before;
  });
}
