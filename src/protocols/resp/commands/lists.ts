/** Implements the list commands of Redis 7. The pop commands are in list-pops.ts. */
import { FEW_ITEMS_MAX, pushManyElements } from "../../../models/keys/bulk-adds.ts";
import { noSuchKeyMessage } from "../../../models/keys/key-error.ts";
import {
  findElementIndexes,
  getElement,
  getElements,
  insertElement,
  listLength,
  pushElements,
  removeElements,
  setElement,
  trimListInSteps,
} from "../../../models/keys/lists/lists.ts";
import type { ListEnd, ListRange } from "../../../models/keys/lists/lists.ts";
import { isInt64Text } from "../../../models/keys/numbers.ts";
import type { CommandHandler, RespClient } from "../command.ts";
import { ReplyError, syntaxError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import {
  argumentAt,
  defineCommands,
  firstKeyPositions,
  parseIntegerAt,
  parseIntegerWithMinimum,
  isKeyword,
  keyArgumentAt,
  fastReadFlags,
  slowReadFlags,
  slowRemoveFlags,
  upperCaseArgumentAt,
  fastWriteFlags,
  slowWriteFlags,
} from "./arguments.ts";
import {
  arrayReply,
  bulksReply,
  readInSlices,
  writeInSlices,
  slicedReadHandler,
} from "../sliced-commands.ts";

export const listCommands = defineCommands(
  { group: "list", keys: firstKeyPositions, since: "1.0.0" },
  {
    lpush: {
      arity: -3,
      flags: fastWriteFlags,
      summary: "Adds elements at the left end and returns the length",
      run: pushing("left", { onlyIfExists: false }),
    },
    rpush: {
      arity: -3,
      flags: fastWriteFlags,
      summary: "Adds elements at the right end and returns the length",
      run: pushing("right", { onlyIfExists: false }),
    },
    lpushx: {
      arity: -3,
      flags: fastWriteFlags,
      since: "2.2.0",
      summary: "Adds elements at the left end if the list exists",
      run: pushing("left", { onlyIfExists: true }),
    },
    rpushx: {
      arity: -3,
      flags: fastWriteFlags,
      since: "2.2.0",
      summary: "Adds elements at the right end if the list exists",
      run: pushing("right", { onlyIfExists: true }),
    },
    llen: {
      arity: 2,
      flags: fastReadFlags,
      summary: "Returns the number of elements",
      run: (client, args, reply) => reply.integer(lengthOf(client, args)),
    },
    lindex: {
      arity: 3,
      flags: slowReadFlags,
      summary: "Returns the element at an index",
      run: lindex,
    },
    lrange: {
      arity: 4,
      flags: slowReadFlags,
      summary: "Returns the elements in a range of indexes",
      run: slicedReadHandler(function* (view, keys, args) {
        return bulksReply(yield* getElements(view, keys, rangeOf(args)));
      }),
    },
    lpos: {
      arity: -3,
      flags: slowReadFlags,
      since: "6.0.6",
      summary: "Returns the indexes of matching elements",
      run: lpos,
    },
    lset: {
      arity: 4,
      flags: slowWriteFlags,
      summary: "Replaces the element at an index",
      run: lset,
    },
    linsert: {
      arity: 5,
      flags: slowWriteFlags,
      since: "2.2.0",
      summary: "Inserts an element before or after another",
      run: linsert,
    },
    lrem: { arity: 4, flags: slowRemoveFlags, summary: "Removes matching elements", run: lrem },
    ltrim: {
      arity: 4,
      flags: slowRemoveFlags,
      summary: "Keeps only a range of indexes",
      run: ltrim,
    },
  },
);

function pushing(end: ListEnd, { onlyIfExists }: { onlyIfExists: boolean }): CommandHandler {
  return (client, args, reply) => {
    const push = { key: keyArgumentAt(args, 0), end, values: args.slice(1), onlyIfExists };
    if (push.values.length <= FEW_ITEMS_MAX) {
      const at = client.session.keys();
      return reply.integer(client.session.write((tx) => pushElements(tx, at, push)));
    }
    return writeInSlices(
      client,
      { keys: [push.key], steps: (tx, keys) => pushManyElements(tx, keys, push) },
      (length) => reply.integer(length),
    );
  };
}

function lengthOf({ session }: RespClient, args: readonly Buffer[]): number {
  return listLength(session.view(), session.keys(), keyArgumentAt(args, 0));
}

/**
 * Parses the index argument. Redis checks the key first, so an invalid index on a missing key
 * returns undefined instead of throwing.
 */
function indexOf(client: RespClient, args: readonly Buffer[]): number | undefined {
  const isParsed = isInt64Text(argumentAt(args, 1)) || lengthOf(client, args) > 0;
  return isParsed ? parseIntegerAt(args, 1) : undefined;
}

function rangeOf(args: readonly Buffer[]): ListRange {
  return {
    key: keyArgumentAt(args, 0),
    start: parseIntegerAt(args, 1),
    stop: parseIntegerAt(args, 2),
  };
}

function lindex(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const { session } = client;
  const index = indexOf(client, args);
  if (index === undefined) reply.null();
  else
    reply.bulkOrNull(
      getElement(session.view(), session.keys(), { key: keyArgumentAt(args, 0), index }),
    );
}

function lset(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const index = indexOf(client, args);
  if (index === undefined) throw new ReplyError(noSuchKeyMessage);
  const at = client.session.keys();
  const change = { key: keyArgumentAt(args, 0), index, value: argumentAt(args, 2) };
  client.session.write((tx) => setElement(tx, at, change));
  reply.ok();
}

function lpos(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const value = argumentAt(args, 1);
  const search = { key: keyArgumentAt(args, 0), value, rank: 1, count: 1, comparedMax: 0 };
  let hasCount = false;
  for (let at = 2; at < args.length; at += 2) {
    const word = upperCaseArgumentAt(args, at);
    const bounds = { lowest: 0, error: `ERR ${word} can't be negative` };
    if (at + 1 === args.length) throw syntaxError();
    if (word === "RANK") search.rank = rankAt(args, at + 1);
    else if (word === "COUNT") search.count = parseIntegerWithMinimum(args, at + 1, bounds);
    else if (word === "MAXLEN") search.comparedMax = parseIntegerWithMinimum(args, at + 1, bounds);
    else throw syntaxError();
    hasCount ||= word === "COUNT";
  }
  return readInSlices(client, reply, function* (view, keys) {
    const indexes = yield* findElementIndexes(view, keys, search);
    if (hasCount) return arrayReply(indexes, (out, index) => out.integer(index));
    return (out) => out.value(indexes[0]);
  });
}

function rankAt(args: readonly Buffer[], at: number): number {
  const rank = parseIntegerAt(args, at);
  if (rank !== 0) return rank;
  throw new ReplyError(
    "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... " +
      "or use negative to start from the end of the list",
  );
}

function linsert(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const isAfter = isKeyword(args[1], "AFTER");
  if (!isAfter && !isKeyword(args[1], "BEFORE")) throw syntaxError();
  const key = keyArgumentAt(args, 0);
  const pivot = argumentAt(args, 2);
  const value = argumentAt(args, 3);
  return writeInSlices(
    client,
    { keys: [key], steps: (tx, keys) => insertElement(tx, keys, { key, pivot, value, isAfter }) },
    (length) => reply.integer(length),
  );
}

function lrem(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const removal = {
    key: keyArgumentAt(args, 0),
    count: parseIntegerAt(args, 1),
    value: argumentAt(args, 2),
  };
  return writeInSlices(
    client,
    { keys: [removal.key], steps: (tx, keys) => removeElements(tx, keys, removal) },
    (removed) => reply.integer(removed),
  );
}

function ltrim(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const range = rangeOf(args);
  return writeInSlices(
    client,
    { keys: [range.key], steps: (tx, keys) => trimListInSteps(tx, keys, range) },
    () => reply.ok(),
  );
}
