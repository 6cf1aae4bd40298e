/** Implements the hash commands of Redis 7. HSCAN is in scan.ts. */
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { SlicedKeyWrite } from "../../../engine/keys/sliced-key-writer.ts";
import { setManyHashFields, FEW_ITEMS_MAX } from "../../../models/keys/bulk-adds.ts";
import {
  countHashFields,
  deleteHashFields,
  getHashField,
  getHashFields,
  incrementHashField,
  incrementHashFieldFloat,
  readHashFields,
  setHashFieldIfAbsent,
  setHashFields,
  deleteHashFieldsInSteps,
} from "../../../models/keys/hashes.ts";
import type { HashField } from "../../../models/keys/hashes.ts";
import { nonFiniteValueMessage } from "../../../models/keys/key-error.ts";
import type { KeyOperationContext } from "../../../models/keys/keys.ts";
import { parseLongDouble } from "../../../models/keys/long-double.ts";
import { findFieldRange, randomFields } from "../../../models/keys/random-fields.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { CommandHandler, RespClient } from "../command.ts";
import { arityError, ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import {
  argumentAt,
  defineCommands,
  firstKeyPositions,
  parseInt64At,
  parsePairsInSteps,
  keyArgumentAt,
  keyArgumentsFrom,
  fastReadFlags,
  slowReadFlags,
  fastRemoveFlags,
  fastWriteFlags,
} from "./arguments.ts";
import { removeMembers } from "./change-members.ts";
import { validateRandomMemberCount, parseRandomMemberCount } from "./member-arguments.ts";
import { handleHscanCommand } from "./scan.ts";
import { bulksReply, readInSlices, writeInSlices, slicedReadHandler } from "../sliced-commands.ts";
import type { SteppedReply } from "../sliced-commands.ts";

export const hashCommands = defineCommands(
  { group: "hash", keys: firstKeyPositions },
  {
    hset: {
      arity: -4,
      itemArguments: 2,
      flags: fastWriteFlags,
      since: "2.0.0",
      summary: "Stores fields and returns how many of them are new",
      run: setting("hset", (reply, added) => reply.integer(added)),
    },
    hmset: {
      arity: -4,
      itemArguments: 2,
      flags: fastWriteFlags,
      since: "2.0.0",
      summary: "Stores fields; the old form of HSET",
      run: setting("hmset", (reply) => reply.ok()),
    },
    hsetnx: {
      arity: 4,
      flags: fastWriteFlags,
      since: "2.0.0",
      summary: "Stores a field if it does not exist",
      run: hsetnx,
    },
    hget: {
      arity: 3,
      flags: fastReadFlags,
      since: "2.0.0",
      summary: "Returns a field",
      run: hget,
    },
    hmget: {
      arity: -3,
      flags: fastReadFlags,
      since: "2.0.0",
      summary: "Returns several fields",
      run: slicedReadHandler(hmget),
    },
    hgetall: {
      arity: 2,
      flags: slowReadFlags,
      since: "2.0.0",
      summary: "Returns all fields with their names",
      run: listing({ names: true, values: true }),
    },
    hkeys: {
      arity: 2,
      flags: slowReadFlags,
      since: "2.0.0",
      summary: "Returns the names of all fields",
      run: listing({ names: true, values: false }),
    },
    hvals: {
      arity: 2,
      flags: slowReadFlags,
      since: "2.0.0",
      summary: "Returns all fields without their names",
      run: listing({ names: false, values: true }),
    },
    hlen: {
      arity: 2,
      flags: fastReadFlags,
      since: "2.0.0",
      summary: "Returns the number of fields",
      run: ({ session }, args, reply) => {
        reply.integer(countHashFields(session.view(), session.keys(), keyArgumentAt(args, 0)));
      },
    },
    hstrlen: {
      arity: 3,
      flags: fastReadFlags,
      since: "3.2.0",
      summary: "Returns the length of a field",
      run: ({ session }, args, reply) => reply.integer(fieldOf(session, args)?.length ?? 0),
    },
    hexists: {
      arity: 3,
      flags: fastReadFlags,
      since: "2.0.0",
      summary: "Returns whether a field exists",
      run: ({ session }, args, reply) => {
        reply.integer(fieldOf(session, args) === undefined ? 0 : 1);
      },
    },
    hdel: {
      arity: -3,
      flags: fastRemoveFlags,
      since: "2.0.0",
      summary: "Removes fields, and the key with the last one",
      run: removeMembers(
        (tx, keys, { key, members }) => deleteHashFields(tx, keys, { key, names: members }),
        (tx, keys, { key, members }) => deleteHashFieldsInSteps(tx, keys, { key, names: members }),
      ),
    },
    hincrby: {
      arity: 4,
      flags: fastWriteFlags,
      since: "2.0.0",
      summary: "Adds to the integer in a field",
      run: hincrby,
    },
    hincrbyfloat: {
      arity: 4,
      flags: fastWriteFlags,
      since: "2.6.0",
      summary: "Adds to the floating-point number in a field",
      run: hincrbyfloat,
    },
    hrandfield: {
      arity: -2,
      flags: slowReadFlags,
      since: "6.2.0",
      summary: "Returns random fields",
      run: hrandfield,
    },
    hscan: {
      arity: -3,
      flags: slowReadFlags,
      since: "2.8.0",
      summary: "Iterates over the fields; returns some of them and a cursor",
      run: handleHscanCommand,
    },
  },
);

type KeySession = RespClient["session"];

function setting(
  name: string,
  answer: (reply: ReplyWriter, added: number) => void,
): CommandHandler {
  return (client, args, reply) => {
    if (args.length % 2 !== 1) throw arityError(name);
    const key = keyArgumentAt(args, 0);
    if (args.length - 1 <= 2 * FEW_ITEMS_MAX) {
      const fields: HashField[] = [];
      for (let index = 1; index < args.length; index += 2) fields.push(fieldAt(args, index));
      const at = client.session.keys();
      return answer(
        reply,
        client.session.write((tx) => setHashFields(tx, at, { key, fields })),
      );
    }
    const write: SlicedKeyWrite<number> = {
      keys: [key],
      *steps(tx, keys) {
        const fields = yield* parsePairsInSteps(args, 1, fieldAt);
        return yield* setManyHashFields(tx, keys, { key, fields });
      },
    };
    return writeInSlices(client, write, (added) => answer(reply, added));
  };
}

function fieldAt(args: readonly Buffer[], at: number): HashField {
  return [keyArgumentAt(args, at), argumentAt(args, at + 1)];
}

function hsetnx({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const at = session.keys();
  const field = {
    key: keyArgumentAt(args, 0),
    name: keyArgumentAt(args, 1),
    value: argumentAt(args, 2),
  };
  reply.integer(session.write((tx) => setHashFieldIfAbsent(tx, at, field)) ? 1 : 0);
}

function fieldOf(session: KeySession, args: readonly Buffer[]): Buffer | undefined {
  return getHashField(session.view(), session.keys(), {
    key: keyArgumentAt(args, 0),
    name: keyArgumentAt(args, 1),
  });
}

function hget({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  reply.bulkOrNull(fieldOf(session, args));
}

function* hmget(
  view: ReadView,
  keys: KeyOperationContext,
  args: readonly Buffer[],
): Steps<SteppedReply> {
  const request = { key: keyArgumentAt(args, 0), names: keyArgumentsFrom(args, 1) };
  return bulksReply(yield* getHashFields(view, keys, request));
}

function listing(parts: { readonly names: boolean; readonly values: boolean }): CommandHandler {
  return slicedReadHandler(function* (view, keys, args) {
    const fields = yield* readHashFields(view, keys, keyArgumentAt(args, 0));
    return (out) => {
      if (parts.names && parts.values) out.map(fields.length);
      else out.array(fields.length);
      return forEachInSteps(fields, ([name, value]) => {
        if (parts.names) out.binary(name);
        if (parts.values) out.bulk(value);
        return name.length + value.length;
      });
    };
  });
}

function hincrby({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const at = session.keys();
  const change = {
    key: keyArgumentAt(args, 0),
    name: keyArgumentAt(args, 1),
    by: parseInt64At(args, 2),
  };
  reply.integer(session.write((tx) => incrementHashField(tx, at, change)));
}

function hincrbyfloat({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const at = session.keys();
  const by = parseLongDouble(argumentAt(args, 2));
  if (by === "infinite") throw new ReplyError(nonFiniteValueMessage);
  const change = { key: keyArgumentAt(args, 0), name: keyArgumentAt(args, 1), by };
  reply.binary(session.write((tx) => incrementHashFieldFloat(tx, at, change)));
}

function hrandfield(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const count = args.length > 1 ? parseRandomMemberCount(args, "WITHVALUES") : 1;
  const { random } = client.session;
  const { rowSampler } = client.session.keys().watcher;
  // A cross-shard transaction has its own random source, because it must be able to repeat a draw.
  const sampler = rowSampler.random === random ? rowSampler : undefined;
  return readInSlices(client, reply, function* (view, keys) {
    const range = findFieldRange(view, keys, keyArgumentAt(args, 0));
    if (range !== undefined) validateRandomMemberCount(count);
    const chosen = range ? yield* randomFields(view, range, { count, random, sampler }) : [];
    return (out) => {
      if (args.length > 1) return writeFields(chosen, out, args.length === 3);
      return chosen[0] === undefined ? out.null() : out.binary(chosen[0][0]);
    };
  });
}

function writeFields(
  fields: readonly HashField[],
  reply: ReplyWriter,
  withValues: boolean,
): Steps<void> {
  const isPaired = withValues && reply.version === 3;
  reply.array(withValues && !isPaired ? 2 * fields.length : fields.length);
  return forEachInSteps(fields, ([name, value]) => {
    if (isPaired) reply.array(2);
    reply.binary(name);
    if (withValues) reply.bulk(value);
    return name.length + value.length;
  });
}
