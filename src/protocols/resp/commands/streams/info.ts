/** Implements XINFO, which describes a stream, its groups and their consumers. */
import { keyToBytes } from "../../../../base/key.ts";
import type { Key } from "../../../../base/key.ts";
import { mapInSteps } from "../../../../base/steps.ts";
import type { Steps } from "../../../../base/steps.ts";
import { noSuchKeyMessage } from "../../../../models/keys/key-error.ts";
import { ConsumerGroup } from "../../../../models/keys/streams/consumer-group.ts";
import {
  consumerGroupLag,
  listPendingEntries,
  ENTRIES_READ_UNKNOWN,
} from "../../../../models/keys/streams/deliveries.ts";
import { fullStreamIdRange, formatStreamId } from "../../../../models/keys/streams/stream-id.ts";
import {
  BLOCK_ENTRIES_DEFAULT,
  collectStreamEntries,
  Stream,
} from "../../../../models/keys/streams/stream.ts";
import type { CommandHandler } from "../../command.ts";
import { ReplyError } from "../../reply-error.ts";
import type { ReplyFields, ReplyValue } from "../../reply-writer.ts";
import { readInSlices, valueReply } from "../../sliced-commands.ts";
import { tooManyArgumentsError, defineSubcommands } from "../../subcommands.ts";
import {
  defineCommands,
  parseIntegerAt,
  isKeyword,
  keyArgumentAt,
  slowReadFlags,
} from "../arguments.ts";
import { streamEntryReply, requireGroup } from "./stream-arguments.ts";

/** The default COUNT of XINFO STREAM FULL. */
const FULL_COUNT = 10;
const keys = { first: 2, last: 2, step: 1 };

export const streamInfoCommands = defineCommands(
  { group: "stream", since: "5.0.0" },
  {
    xinfo: {
      ...defineSubcommands("xinfo", {
        stream: { arity: -3, summary: "Describes a stream", ...describing(streamInfo) },
        groups: { arity: 3, summary: "Lists the groups of a stream", ...describing(groupsInfo) },
        consumers: { arity: 4, summary: "Lists a group's consumers", ...describing(consumersInfo) },
      }),
      flags: [],
      keys,
      summary: "Describes a stream, its groups or their consumers",
    },
  },
);

function describing(describe: (stream: Stream, args: readonly Buffer[]) => Steps<ReplyValue>) {
  const run: CommandHandler = (client, args, reply) => {
    return readInSlices(client, reply, function* (view, at) {
      const stream = Stream.read(view, at, keyArgumentAt(args, 0));
      if (stream === undefined) throw new ReplyError(noSuchKeyMessage);
      return valueReply(yield* describe(stream, args));
    });
  };
  return { flags: slowReadFlags, keys, run };
}

function* streamInfo(stream: Stream, args: readonly Buffer[]): Steps<ReplyFields> {
  const { length, state } = stream;
  const groups = yield* ConsumerGroup.all(stream);
  // Clients expect Redis' radix-tree-* fields. There is no such tree here, so derive them from the
  // length.
  const blocks = Math.ceil(length / BLOCK_ENTRIES_DEFAULT);
  const common = {
    length,
    "radix-tree-keys": blocks,
    "radix-tree-nodes": blocks + 1,
    "last-generated-id": formatStreamId(state.lastId),
    "max-deleted-entry-id": formatStreamId(state.maxDeletedId),
    "entries-added": state.entriesAdded,
    "recorded-first-entry-id": formatStreamId(state.firstId),
  };
  const count = args.length === 1 ? 1 : fullCount(args);
  const first = yield* collectStreamEntries(stream.range({ ...fullStreamIdRange, count }));
  const entries = yield* mapInSteps(first, streamEntryReply);
  if (args.length > 1) {
    const described: ReplyFields[] = [];
    for (const group of groups) {
      described.push(yield* fullGroupInfo(group, count));
      yield;
    }
    return { ...common, entries, groups: described };
  }
  const last = streamEntryReply(yield* stream.lastEntry());
  return { ...common, groups: groups.length, "first-entry": entries[0], "last-entry": last };
}

/** Parses `key FULL [COUNT count]` and returns the count. */
function fullCount(args: readonly Buffer[]): number {
  const hasCount = args.length === 4 && isKeyword(args[2], "COUNT");
  const isValid = isKeyword(args[1], "FULL") && (hasCount || args.length === 2);
  if (!isValid) throw tooManyArgumentsError("xinfo", "stream");
  const count = hasCount ? parseIntegerAt(args, 3) : FULL_COUNT;
  return count < 0 ? FULL_COUNT : count || Number.POSITIVE_INFINITY;
}

function* fullGroupInfo(group: ConsumerGroup, count: number): Steps<ReplyFields> {
  function* pendingOf(consumer?: Key): Steps<ReplyValue> {
    const range = { ...fullStreamIdRange, count, consumer, minIdleMs: 0 };
    return yield* mapInSteps(yield* listPendingEntries(group, range), (entry) => {
      const owner = consumer === undefined ? [keyToBytes(entry.consumer)] : [];
      return [formatStreamId(entry.id), ...owner, entry.deliveredAt, entry.deliveries];
    });
  }
  const consumers: ReplyFields[] = [];
  for (const { name, seenAt, pending } of yield* group.consumers()) {
    consumers.push({
      name: keyToBytes(name),
      "seen-time": seenAt,
      "pel-count": pending,
      pending: yield* pendingOf(name),
    });
    yield;
  }
  return {
    name: keyToBytes(group.state.name),
    ...positionInfo(group),
    "pel-count": group.state.pending,
    pending: yield* pendingOf(),
    consumers,
  };
}

function* groupsInfo(stream: Stream): Steps<ReplyValue> {
  return yield* mapInSteps(yield* ConsumerGroup.all(stream), (group) => {
    const { name, consumers, pending } = group.state;
    return { name: keyToBytes(name), consumers, pending, ...positionInfo(group) };
  });
}

function positionInfo(group: ConsumerGroup): ReplyFields {
  const { lastId, entriesRead } = group.state;
  return {
    "last-delivered-id": formatStreamId(lastId),
    "entries-read": entriesRead === ENTRIES_READ_UNKNOWN ? null : entriesRead,
    lag: consumerGroupLag(group),
  };
}

function* consumersInfo(stream: Stream, args: readonly Buffer[]): Steps<ReplyValue> {
  const consumers = yield* requireGroup(stream, args).consumers();
  return yield* mapInSteps(consumers, ({ name, pending, seenAt }) => {
    return { name: keyToBytes(name), pending, idle: Math.max(0, stream.now - seenAt) };
  });
}
