/** Implements the commands on the pending entries of consumer groups. */
import { keyToBytes } from "../../../../base/key.ts";
import { forEachInSteps, mapInSteps, StepMeter } from "../../../../base/steps.ts";
import type { Steps } from "../../../../base/steps.ts";
import { ResultSizeLimiter } from "../../../../models/keys/result-limit.ts";
import { ConsumerGroup } from "../../../../models/keys/streams/consumer-group.ts";
import {
  acknowledgeEntries,
  claimEntries,
  claimIdleEntries,
  pendingEntryIdleMs,
  listPendingEntries,
} from "../../../../models/keys/streams/deliveries.ts";
import type {
  PendingEntriesQuery,
  IdleEntriesClaim,
} from "../../../../models/keys/streams/deliveries.ts";
import {
  fullStreamIdRange,
  formatStreamId,
  lowestStreamId,
  parseStreamId,
} from "../../../../models/keys/streams/stream-id.ts";
import type { StreamId } from "../../../../models/keys/streams/stream-id.ts";
import { Stream, streamEntryBytes } from "../../../../models/keys/streams/stream.ts";
import type { Transaction } from "../../../../shard/transaction.ts";
import { withoutStops } from "../../../../store/tombstone-limited-scan.ts";
import type { RespClient } from "../../command.ts";
import { ReplyError, syntaxError } from "../../reply-error.ts";
import type { ReplyWriter, ReplyValue } from "../../reply-writer.ts";
import {
  arrayReply,
  readInSlices,
  valueReply,
  writeAndReplyInSlices,
  writeInSlices,
} from "../../sliced-commands.ts";
import type { SteppedReply } from "../../sliced-commands.ts";
import {
  defineCommands,
  firstKeyPositions,
  parseIntegerAt,
  parseIntegerWithMinimum,
  isKeyword,
  keyArgumentAt,
  slowReadFlags,
  fastRemoveFlags,
  upperCaseArgumentAt,
} from "../arguments.ts";
import {
  parseStreamRangeBoundAt,
  parseClampedIntegerAt,
  streamEntryReply,
  requireStreamAndGroup,
  parseStreamIdAt,
  parseStreamIdsFrom,
  streamRemoval,
  streamWrite,
} from "./stream-arguments.ts";

/** The default and the bound of XAUTOCLAIM's COUNT in Redis. */
const CLAIM_COUNT = 100;
const CLAIM_COUNT_MAX = 2 ** 59;

export const streamPendingCommands = defineCommands(
  { group: "stream", keys: firstKeyPositions, since: "5.0.0" },
  {
    xack: { arity: -4, flags: fastRemoveFlags, summary: "Acknowledges pending entries", run: xack },
    xpending: {
      arity: -3,
      flags: slowReadFlags,
      summary: "Describes pending entries",
      run: xpending,
    },
    xclaim: {
      arity: -6,
      flags: fastRemoveFlags,
      summary: "Gives pending entries to another consumer",
      run: xclaim,
    },
    xautoclaim: {
      arity: -6,
      flags: fastRemoveFlags,
      since: "6.2.0",
      summary: "Finds idle pending entries and gives them to another consumer",
      run: xautoclaim,
    },
  },
);

function xack(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const write = streamRemoval(args, acknowledge, args.length);
  return writeInSlices(client, write, (count) => reply.integer(count));
}

function* acknowledge(
  tx: Transaction,
  stream: Stream | undefined,
  args: readonly Buffer[],
): Steps<number> {
  const group = stream && ConsumerGroup.find(stream, keyArgumentAt(args, 1));
  if (group === undefined) return 0;
  return yield* acknowledgeEntries(tx, group, yield* parseStreamIdsFrom(args, 2));
}

function xpending(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const range = args.length === 2 ? undefined : pendingRange(args);
  return readInSlices(client, reply, function* (view, keys) {
    const group = requireStreamAndGroup(Stream.read(view, keys, keyArgumentAt(args, 0)), args);
    if (range === undefined) return yield* summaryReply(group);
    return arrayReply(yield* listPendingEntries(group, range), (out, entry) => {
      const { id, consumer, deliveries } = entry;
      const idleMs = pendingEntryIdleMs(group, entry);
      out.value([formatStreamId(id), keyToBytes(consumer), idleMs, deliveries]);
    });
  });
}

/** Parses `key group [IDLE ms] start end count [consumer]`. */
function pendingRange(args: readonly Buffer[]): PendingEntriesQuery {
  if (args.length < 5 || args.length > 8) throw syntaxError();
  const hasIdle = isKeyword(args[2], "IDLE");
  const minIdleMs = hasIdle ? parseIntegerAt(args, 3) : 0;
  const at = hasIdle ? 4 : 2;
  if (args.length < at + 3) throw syntaxError();
  return {
    minIdleMs,
    count: parseIntegerAt(args, at + 2),
    start: parseStreamRangeBoundAt(args, at, "start"),
    end: parseStreamRangeBoundAt(args, at + 1, "end"),
    consumer: at + 3 < args.length ? keyArgumentAt(args, at + 3) : undefined,
  };
}

function* summaryReply(group: ConsumerGroup): Steps<SteppedReply> {
  const ends: (string | undefined)[] = [];
  for (const reverse of [false, true]) {
    const range = { ...fullStreamIdRange, count: 1, reverse };
    const [entry] = yield* withoutStops(group.pendingIn(range));
    ends.push(entry && formatStreamId(entry.id));
  }
  const owners = (yield* group.consumers()).filter(({ pending }) => pending > 0);
  return (reply) => {
    reply.array(4);
    for (const value of [group.state.pending, ...ends]) reply.value(value);
    if (owners.length === 0) return reply.nullArray();
    return arrayReply(owners, (out, { name, pending }) => {
      out.value([keyToBytes(name), String(pending)]);
    })(reply);
  };
}

function xclaim(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  return writeAndReplyInSlices(client, reply, streamWrite(args, claimListed, args.length));
}

function* claimListed(
  tx: Transaction,
  stream: Stream | undefined,
  args: readonly Buffer[],
): Steps<SteppedReply> {
  const group = requireStreamAndGroup(stream, args);
  const claim = yield* parseClaim(args, group.stream.now);
  const claimed = yield* claimEntries(tx, group, claim);
  return valueReply(yield* claimedValue(group, claimed, claim));
}

function* parseClaim(args: readonly Buffer[], now: number) {
  const claim = { ...claimer(args, "XCLAIM"), force: false, deliveredAt: -1, deliveries: -1 };
  const ids: StreamId[] = [];
  let lastId = lowestStreamId;
  const meter = new StepMeter();
  let at = 4;
  for (; at < args.length; at++) {
    const id = parseStreamId(keyArgumentAt(args, at));
    if (id === undefined) break;
    ids.push(id);
    if (meter.add(0)) yield;
  }
  for (; at < args.length; at++) {
    const word = at + 1 < args.length ? upperCaseArgumentAt(args, at) : "";
    const error = `ERR Invalid ${word} option argument for XCLAIM`;
    if (isKeyword(args[at], "FORCE")) claim.force = true;
    else if (isKeyword(args[at], "JUSTID")) claim.justIds = true;
    else if (word === "IDLE") claim.deliveredAt = now - parseClampedIntegerAt(args, ++at, error);
    else if (word === "TIME") claim.deliveredAt = parseClampedIntegerAt(args, ++at, error);
    else if (word === "RETRYCOUNT") claim.deliveries = parseClampedIntegerAt(args, ++at, error);
    else if (word === "LASTID") lastId = parseStreamIdAt(args, ++at);
    else throw new ReplyError(`ERR Unrecognized XCLAIM option '${String(args[at])}'`);
  }
  return { ...claim, ids, lastId };
}

function xautoclaim(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const who = claimer(args, "XAUTOCLAIM");
  const claim = { ...who, start: parseStreamRangeBoundAt(args, 4, "start"), count: CLAIM_COUNT };
  const error = "ERR COUNT must be > 0";
  for (let at = 5; at < args.length; at++) {
    if (isKeyword(args[at], "COUNT") && at + 1 < args.length) {
      claim.count = parseIntegerWithMinimum(args, ++at, { lowest: 1, error });
      if (claim.count >= CLAIM_COUNT_MAX) throw new ReplyError(error);
    } else if (isKeyword(args[at], "JUSTID")) claim.justIds = true;
    else throw syntaxError();
  }
  const write = streamWrite(
    args,
    (tx, stream) => claimIdle(tx, requireStreamAndGroup(stream, args), claim),
    claim.count,
  );
  return writeAndReplyInSlices(client, reply, write);
}

function* claimIdle(
  tx: Transaction,
  group: ConsumerGroup,
  claim: IdleEntriesClaim,
): Steps<SteppedReply> {
  const { next, claimed, deleted } = yield* claimIdleEntries(tx, group, claim);
  const entries = yield* claimedValue(group, claimed, claim);
  return valueReply([formatStreamId(next), entries, yield* mapInSteps(deleted, formatStreamId)]);
}

function claimer(args: readonly Buffer[], command: string) {
  const minIdleMs = parseClampedIntegerAt(
    args,
    3,
    `ERR Invalid min-idle-time argument for ${command}`,
  );
  return { consumer: keyArgumentAt(args, 2), minIdleMs, justIds: false };
}

function* claimedValue(
  { stream }: ConsumerGroup,
  ids: readonly StreamId[],
  { justIds }: { readonly justIds: boolean },
): Steps<ReplyValue> {
  if (justIds) return yield* mapInSteps(ids, formatStreamId);
  const limit = new ResultSizeLimiter();
  const entries: ReplyValue[] = [];
  yield* forEachInSteps(ids, (id) => {
    const entry = stream.get(id, limit);
    entries.push(streamEntryReply(entry));
    return streamEntryBytes(entry);
  });
  return entries;
}
