/** Implements the commands that add, list and remove stream entries. */
import type { Key } from "../../../../base/key.ts";
import type { Steps } from "../../../../base/steps.ts";
import {
  addEntry,
  deleteEntries,
  setStreamLastId,
  xsetidTooSmallError,
  trimStream,
} from "../../../../models/keys/streams/entries.ts";
import {
  formatStreamId,
  lowestStreamId,
  parseStreamIdHalf,
} from "../../../../models/keys/streams/stream-id.ts";
import {
  BLOCK_ENTRIES_DEFAULT,
  BLOCK_ENTRIES_MAX,
  Stream,
  collectStreamEntries,
} from "../../../../models/keys/streams/stream.ts";
import type { StreamTrimOptions } from "../../../../models/keys/streams/stream.ts";
import type { Transaction } from "../../../../shard/transaction.ts";
import type { CommandHandler, RespClient } from "../../command.ts";
import { arityError, ReplyError, syntaxError } from "../../reply-error.ts";
import type { ReplyWriter } from "../../reply-writer.ts";
import {
  defineCommands,
  firstKeyPositions,
  parseIntegerAt,
  isKeyword,
  keyArgumentAt,
  fastReadFlags,
  slowReadFlags,
  fastRemoveFlags,
  slowRemoveFlags,
  fastWriteFlags,
} from "../arguments.ts";
import {
  parseStreamRangeBoundAt,
  parseClampedIntegerAt,
  parseStreamIdAt,
  parseStreamIdsFrom,
  throwInvalidStreamId,
  readStream,
  writeStreamEntriesInSteps,
  streamRemoval,
  streamWrite,
} from "./stream-arguments.ts";
import { readInSlices, writeInSlices } from "../../sliced-commands.ts";
import type { CommandWrite } from "../../sliced-commands.ts";

/** The maximum number of blocks that approximate trimming removes if no LIMIT is given. */
const TRIMMED_BLOCKS_MAX = 100;

export const streamEntryCommands = defineCommands(
  { group: "stream", keys: firstKeyPositions, since: "5.0.0" },
  {
    xadd: {
      arity: -5,
      itemArguments: 2,
      flags: fastWriteFlags,
      summary: "Appends an entry and returns its id",
      run: xadd,
    },
    xlen: {
      arity: 2,
      flags: fastReadFlags,
      summary: "Returns the number of entries",
      run: (client, args, reply) =>
        reply.integer(readStream(client, keyArgumentAt(args, 0))?.length ?? 0),
    },
    xrange: {
      arity: -4,
      flags: slowReadFlags,
      summary: "Returns the entries in a range of ids",
      run: listing({ reverse: false }),
    },
    xrevrange: {
      arity: -4,
      flags: slowReadFlags,
      summary: "Returns the entries in a range of ids, newest first",
      run: listing({ reverse: true }),
    },
    xdel: { arity: -3, flags: fastRemoveFlags, summary: "Removes entries by id", run: xdel },
    xtrim: { arity: -4, flags: slowRemoveFlags, summary: "Removes the oldest entries", run: xtrim },
    xsetid: {
      arity: -3,
      flags: fastWriteFlags,
      summary: "Sets the last id of a stream",
      run: xsetid,
    },
  },
);

function xadd(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const options = parseOptions(args);
  const { next, onlyIfExists } = options;
  const id = next < args.length ? newIdAt(args, next) : undefined;
  const blockEntries = blockEntriesOf(client);
  const trim = trimOf(options, blockEntries);
  const fields = args.slice(next + 1);
  if (fields.length === 0 || fields.length % 2 === 1) throw arityError("xadd");
  const entry = { key: keyArgumentAt(args, 0), id, fields, onlyIfExists, trim, blockEntries };
  const isShort = trim === undefined || trim.limit <= TRIMMED_BLOCKS_MAX * BLOCK_ENTRIES_DEFAULT;
  return writeInSlices(
    client,
    { keys: [entry.key], isShort, steps: (tx, keys) => addEntry(tx, keys, entry) },
    (added) => (added === undefined ? reply.null() : reply.binary(formatStreamId(added))),
  );
}

function newIdAt(args: readonly Buffer[], at: number): Key | undefined {
  const text = keyArgumentAt(args, at);
  if (text === "*") return undefined;
  return text.endsWith("-*")
    ? (parseStreamIdHalf(text.slice(0, -2)) ?? throwInvalidStreamId())
    : parseStreamIdAt(args, at);
}

function xtrim(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const options = parseOptions(args);
  if (options.next < args.length || options.onlyIfExists) throw syntaxError();
  const trim = trimOf(options, blockEntriesOf(client));
  if (trim === undefined) throw syntaxError();
  const write = streamWrite(args, (tx, stream) => trimStream(tx, stream, trim));
  return writeInSlices(client, write, (removed) => reply.integer(removed));
}

interface Options {
  readonly rule: Omit<StreamTrimOptions, "limit"> | undefined;
  readonly limit: number | undefined;
  readonly onlyIfExists: boolean;
  /** The index of the first argument after the options. */
  readonly next: number;
}

function parseOptions(args: readonly Buffer[]): Options {
  let rule: Options["rule"];
  let limit: number | undefined;
  let onlyIfExists = false;
  for (let at = 1; ; at++) {
    const word = at + 1 < args.length ? args[at] : undefined;
    const isLength = isKeyword(word, "MAXLEN");
    if (isLength || isKeyword(word, "MINID")) {
      if (rule) throw misuse("MAXLEN and MINID options at the same time are not compatible");
      const sign = at + 2 < args.length ? args[at + 1] : undefined;
      const isApproximate = isKeyword(sign, "~");
      at += isApproximate || isKeyword(sign, "=") ? 2 : 1;
      const maxLength = isLength ? amountAt(args, at, "MAXLEN") : Number.POSITIVE_INFINITY;
      rule = {
        maxLength,
        minId: isLength ? lowestStreamId : parseStreamIdAt(args, at),
        isApproximate,
      };
    } else if (isKeyword(word, "LIMIT")) limit = amountAt(args, ++at, "LIMIT");
    else if (isKeyword(args[at], "NOMKSTREAM")) onlyIfExists = true;
    else return { rule, limit, onlyIfExists, next: at };
  }
}

function trimOf({ rule, limit }: Options, blockEntries: number): StreamTrimOptions | undefined {
  if (limit !== undefined && rule?.isApproximate !== true) {
    const needed = rule || limit === 0 ? "the special ~ option" : "specifying a trimming strategy";
    throw misuse(`LIMIT cannot be used without ${needed}`);
  }
  if (rule === undefined) return undefined;
  const { maxLength, minId, isApproximate } = rule;
  const most = limit ?? (isApproximate ? TRIMMED_BLOCKS_MAX * blockEntries : 0);
  return { maxLength, minId, isApproximate, limit: most || Number.POSITIVE_INFINITY };
}

function blockEntriesOf({ server }: RespClient): number {
  const entries = Number(server.clients.settings.get("stream-node-max-entries") ?? 0);
  return Math.min(entries || BLOCK_ENTRIES_DEFAULT, BLOCK_ENTRIES_MAX);
}

function amountAt(args: readonly Buffer[], at: number, name: string): number {
  const value = parseIntegerAt(args, at);
  if (value < 0) throw new ReplyError(`ERR The ${name} argument must be >= 0.`);
  return value;
}

function misuse(text: string): ReplyError {
  return new ReplyError(`ERR syntax error, ${text}`);
}

function listing({ reverse }: { readonly reverse: boolean }): CommandHandler {
  return (client, args, reply) => {
    const start = parseStreamRangeBoundAt(args, reverse ? 2 : 1, "start");
    const end = parseStreamRangeBoundAt(args, reverse ? 1 : 2, "end");
    let count = Number.POSITIVE_INFINITY;
    for (let at = 3; at < args.length; at += 2) {
      if (!isKeyword(args[at], "COUNT") || at + 1 === args.length) throw syntaxError();
      count = parseIntegerAt(args, at + 1);
    }
    return readInSlices(client, reply, function* (view, keys) {
      const stream = Stream.read(view, keys, keyArgumentAt(args, 0));
      if (stream !== undefined && count <= 0) return (out) => out.nullArray();
      const entries = yield* collectStreamEntries(
        stream?.range({ start, end, count, reverse }) ?? [],
      );
      return (out) => writeStreamEntriesInSteps(out, entries);
    });
  };
}

function xdel(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const write = streamRemoval(args, deleteListed, args.length);
  return writeInSlices(client, write, (deleted) => reply.integer(deleted));
}

function* deleteListed(
  tx: Transaction,
  stream: Stream | undefined,
  args: readonly Buffer[],
): Steps<number> {
  if (stream === undefined) return 0;
  return yield* deleteEntries(tx, stream, yield* parseStreamIdsFrom(args, 1));
}

function xsetid(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const key = keyArgumentAt(args, 0);
  const id = parseStreamIdAt(args, 1);
  let entriesAdded: number | undefined;
  let maxDeletedId = lowestStreamId;
  for (let at = 2; at < args.length; at += 2) {
    const word = at + 1 < args.length ? args[at] : undefined;
    if (isKeyword(word, "ENTRIESADDED")) {
      entriesAdded = parseClampedIntegerAt(args, at + 1);
      if (entriesAdded < 0) throw new ReplyError("ERR entries_added must be positive");
    } else if (isKeyword(word, "MAXDELETEDID")) {
      maxDeletedId = parseStreamIdAt(args, at + 1);
      if (id < maxDeletedId) throw xsetidTooSmallError("ID", "the provided max_deleted_entry_id");
    } else throw syntaxError();
  }
  const request = { key, id, entriesAdded, maxDeletedId };
  const write: CommandWrite<void> = {
    keys: [key],
    steps: (tx, keys) => setStreamLastId(tx, keys, request),
  };
  return writeInSlices(client, write, () => reply.ok());
}
