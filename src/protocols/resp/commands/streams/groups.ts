/** Implements XGROUP, which manages consumer groups and their consumers. */
import { ConsumerGroup } from "../../../../models/keys/streams/consumer-group.ts";
import { ENTRIES_READ_UNKNOWN } from "../../../../models/keys/streams/deliveries.ts";
import { Stream } from "../../../../models/keys/streams/stream.ts";
import type { Transaction } from "../../../../shard/transaction.ts";
import type { CommandHandler, RespClient } from "../../command.ts";
import { ReplyError } from "../../reply-error.ts";
import type { ReplyWriter } from "../../reply-writer.ts";
import { writeInSlices } from "../../sliced-commands.ts";
import { tooManyArgumentsError, defineSubcommands } from "../../subcommands.ts";
import type { SubcommandDefinitions } from "../../subcommands.ts";
import {
  defineCommands,
  isKeyword,
  keyArgumentAt,
  slowRemoveFlags,
  slowWriteFlags,
} from "../arguments.ts";
import {
  mutateStream,
  parseClampedIntegerAt,
  requireGroup,
  parseStreamIdAt,
  parseStreamIdOrMinMax,
  streamRemoval,
} from "./stream-arguments.ts";

const keys = { first: 2, last: 2, step: 1 };

const subcommands: SubcommandDefinitions = {
  create: { arity: -5, flags: slowWriteFlags, keys, summary: "Creates a group", run: create },
  setid: {
    arity: -5,
    flags: slowRemoveFlags,
    keys,
    summary: "Sets a group's position",
    run: setId,
  },
  destroy: {
    arity: 4,
    flags: slowRemoveFlags,
    keys,
    summary: "Removes a group",
    run: counting((tx, stream, args) => {
      const group = ConsumerGroup.find(stream, keyArgumentAt(args, 1));
      group?.destroy(tx);
      return group === undefined ? 0 : 1;
    }),
  },
  createconsumer: {
    arity: 5,
    flags: slowWriteFlags,
    keys,
    summary: "Creates a consumer",
    run: counting((tx, stream, args) => {
      const group = requireGroup(stream, args);
      const name = keyArgumentAt(args, 2);
      if (group.consumer(name) !== undefined) return 0;
      group.touchConsumer(tx, name);
      return 1;
    }),
  },
  delconsumer: {
    arity: 5,
    flags: slowRemoveFlags,
    keys,
    summary: "Removes a consumer and its pending entries",
    run: (client, args, reply) => {
      const write = streamRemoval(args, (tx, stream = noKey()) =>
        requireGroup(stream, args).deleteConsumer(tx, keyArgumentAt(args, 2)),
      );
      return writeInSlices(client, write, (deleted) => reply.integer(deleted));
    },
  },
};

export const streamGroupCommands = defineCommands(
  { group: "stream", since: "5.0.0" },
  {
    xgroup: {
      ...defineSubcommands("xgroup", subcommands),
      flags: [],
      keys,
      writes: (args) => !isKeyword(args[0], "HELP"),
      summary: "Manages the consumer groups of a stream",
    },
  },
);

function counting(
  change: (tx: Transaction, stream: Stream, args: readonly Buffer[]) => number,
): CommandHandler {
  return (client, args, reply) => {
    const key = keyArgumentAt(args, 0);
    reply.integer(mutateStream(client, key, (tx, stream) => change(tx, stream ?? noKey(), args)));
  };
}

function create({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const { makesStream, entriesRead } = parseOptions(args, "create");
  const at = session.keys();
  const key = keyArgumentAt(args, 0);
  const name = keyArgumentAt(args, 1);
  session.write((tx) => {
    const stream = makesStream ? Stream.open(tx, at, key) : (Stream.find(tx, at, key) ?? noKey());
    const lastId = isKeyword(args[2], "$") ? stream.state.lastId : parseStreamIdAt(args, 2);
    if (ConsumerGroup.find(stream, name) !== undefined) {
      throw new ReplyError("BUSYGROUP Consumer Group name already exists");
    }
    ConsumerGroup.create(stream, name, { lastId, entriesRead }).save(tx, "xgroup-create");
  });
  reply.ok();
}

function setId(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const { entriesRead } = parseOptions(args, "setid");
  mutateStream(client, keyArgumentAt(args, 0), (tx, stream = noKey()) => {
    const group = requireGroup(stream, args);
    group.state.lastId = isKeyword(args[2], "$")
      ? stream.state.lastId
      : parseStreamIdOrMinMax(keyArgumentAt(args, 2));
    group.state.entriesRead = entriesRead;
    group.save(tx, "xgroup-setid");
  });
  reply.ok();
}

function parseOptions(args: readonly Buffer[], name: "create" | "setid") {
  const options = { makesStream: false, entriesRead: ENTRIES_READ_UNKNOWN };
  for (let at = 3; at < args.length; at++) {
    if (isKeyword(args[at], "ENTRIESREAD") && at + 1 < args.length) {
      options.entriesRead = parseClampedIntegerAt(args, ++at);
      if (options.entriesRead < ENTRIES_READ_UNKNOWN) {
        throw new ReplyError("ERR value for ENTRIESREAD must be positive or -1");
      }
    } else if (name === "create" && isKeyword(args[at], "MKSTREAM")) options.makesStream = true;
    else throw tooManyArgumentsError("xgroup", name);
  }
  return options;
}

function noKey(): never {
  throw new ReplyError(
    "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to " +
      "use the MKSTREAM option to create an empty stream automatically.",
  );
}
