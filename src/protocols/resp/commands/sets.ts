/** Implements the set commands of Redis 7. */
import { keyFromBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { mapInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { addManyToSet } from "../../../models/keys/bulk-adds.ts";
import { removeManyFromSet } from "../../../models/keys/bulk-removals.ts";
import {
  addToSet,
  combineSets,
  isIntegerMember,
  collectMembersWithinLimit,
  moveBetweenSets,
  INTSET_MEMBERS_MAX,
  popFromSet,
  readSet,
  removeFromSet,
  storeSet,
} from "../../../models/keys/sets/sets.ts";
import type { SetOperation } from "../../../models/keys/sets/sets.ts";
import { keySpecForNumKeysArgument } from "../command-keys.ts";
import type { CommandHandler, RespClient } from "../command.ts";
import { ReplyError, syntaxError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import {
  allKeyPositions,
  defineCommands,
  firstKeyPositions,
  firstTwoKeyPositions,
  keyArgumentAt,
  fastReadFlags,
  slowReadFlags,
  fastRemoveFlags,
  fastWriteFlags,
  slowWriteFlags,
} from "./arguments.ts";
import { changeMembers, removeMembers } from "./change-members.ts";
import {
  validateRandomMemberCount,
  parseCardinalityLimit,
  countUpTo,
  parsePopCount,
  parsePositiveIntegerAt,
  parseRandomMemberCount,
} from "./member-arguments.ts";
import { collectElementsIfAllSmall, elementScanHandler } from "./scan.ts";
import type { ScanSource } from "./scan.ts";
import {
  arrayReply,
  keyArguments,
  readInSlices,
  writeAndReplyInSlices,
  writeBinaries,
  writeInSlices,
  slicedReadHandler,
} from "../sliced-commands.ts";
import type { SteppedReply } from "../sliced-commands.ts";
import type { SlicedKeyWrite } from "../../../engine/keys/sliced-key-writer.ts";
import type { KeyOperationContext } from "../../../models/keys/keys.ts";
import type { ReadView } from "../../../store/base-tree.ts";

export const setCommands = defineCommands(
  { group: "set", keys: firstKeyPositions },
  {
    sadd: {
      arity: -3,
      flags: fastWriteFlags,
      since: "1.0.0",
      summary: "Adds members and returns how many of them are new",
      run: changeMembers(addToSet, addManyToSet),
    },
    srem: {
      arity: -3,
      flags: fastRemoveFlags,
      since: "1.0.0",
      summary: "Removes members and returns how many of them existed",
      run: removeMembers(removeFromSet, removeManyFromSet),
    },
    scard: {
      arity: 2,
      flags: fastReadFlags,
      since: "1.0.0",
      summary: "Counts the members of a set",
      run: (client, args, reply) => reply.integer(setAt(client, args)?.size ?? 0),
    },
    sismember: {
      arity: 3,
      flags: fastReadFlags,
      since: "1.0.0",
      summary: "Returns whether a set has a member",
      run: sismember,
    },
    smismember: {
      arity: -3,
      flags: fastReadFlags,
      since: "6.2.0",
      summary: "Returns for each member whether a set has it",
      run: slicedReadHandler(smismember),
    },
    smembers: {
      arity: 2,
      flags: slowReadFlags,
      since: "1.0.0",
      summary: "Returns all members of a set",
      run: combining("inter"),
    },
    smove: {
      arity: 4,
      flags: fastRemoveFlags,
      since: "1.0.0",
      summary: "Moves a member to another set",
      keys: firstTwoKeyPositions,
      run: smove,
    },
    spop: {
      arity: -2,
      flags: fastRemoveFlags,
      since: "1.0.0",
      summary: "Removes and returns random members",
      run: spop,
    },
    srandmember: {
      arity: -2,
      flags: slowReadFlags,
      since: "1.0.0",
      summary: "Returns random members",
      run: srandmember,
    },
    sscan: {
      arity: -3,
      flags: slowReadFlags,
      since: "2.8.0",
      summary: "Iterates over a set; returns some members and a cursor",
      run: elementScanHandler(openScan),
    },
    sinter: {
      arity: -2,
      flags: slowReadFlags,
      since: "1.0.0",
      summary: "Returns the intersection of sets",
      keys: allKeyPositions,
      run: combining("inter"),
    },
    sunion: {
      arity: -2,
      flags: slowReadFlags,
      since: "1.0.0",
      summary: "Returns the union of sets",
      keys: allKeyPositions,
      run: combining("union"),
    },
    sdiff: {
      arity: -2,
      flags: slowReadFlags,
      since: "1.0.0",
      summary: "Returns the members of the first set that the others lack",
      keys: allKeyPositions,
      run: combining("diff"),
    },
    sinterstore: {
      arity: -3,
      flags: slowWriteFlags,
      since: "1.0.0",
      summary: "Stores the intersection of sets",
      keys: allKeyPositions,
      run: storing("inter"),
    },
    sunionstore: {
      arity: -3,
      flags: slowWriteFlags,
      since: "1.0.0",
      summary: "Stores the union of sets",
      keys: allKeyPositions,
      run: storing("union"),
    },
    sdiffstore: {
      arity: -3,
      flags: slowWriteFlags,
      since: "1.0.0",
      summary: "Stores the members of the first set that the others lack",
      keys: allKeyPositions,
      run: storing("diff"),
    },
    sintercard: {
      arity: -3,
      flags: ["readonly", "movablekeys"],
      since: "7.0.0",
      summary: "Counts the intersection of sets",
      keys: "none",
      ...keySpecForNumKeysArgument(1),
      run: sintercard,
    },
  },
);

function setAt({ session }: RespClient, args: readonly Buffer[]) {
  return readSet(session.view(), session.keys(), keyArgumentAt(args, 0));
}

function sismember(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  reply.integer(setAt(client, args)?.has(keyArgumentAt(args, 1)) === true ? 1 : 0);
}

function* smismember(
  view: ReadView,
  keys: KeyOperationContext,
  args: readonly Buffer[],
): Steps<SteppedReply> {
  const set = readSet(view, keys, keyArgumentAt(args, 0));
  const found = yield* mapInSteps(args.slice(1), (member) => set?.has(keyFromBytes(member)));
  return arrayReply(found, (out, has) => out.integer(has === true ? 1 : 0));
}

function smove({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const keys = session.keys();
  const move = {
    from: keyArgumentAt(args, 0),
    to: keyArgumentAt(args, 1),
    member: keyArgumentAt(args, 2),
  };
  reply.integer(session.write((tx) => moveBetweenSets(tx, keys, move)) ? 1 : 0);
}

function spop(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  if (args.length > 2) throw syntaxError();
  const pop = {
    key: keyArgumentAt(args, 0),
    count: parsePopCount(args),
    random: client.session.random,
  };
  return writeAndReplyInSlices(client, reply, {
    keys: [pop.key],
    *steps(tx, keys) {
      const members = yield* popFromSet(tx, keys, pop);
      return args.length === 2 ? (out) => writeSet(out, members) : firstMemberReply(members);
    },
  });
}

function srandmember(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  if (args.length > 2) throw syntaxError();
  const count = args.length === 2 ? parseRandomMemberCount(args, "") : 1;
  const { random } = client.session;
  return readInSlices(client, reply, function* (view, keys) {
    const set = readSet(view, keys, keyArgumentAt(args, 0));
    const members = set ? yield* set.sample(validateRandomMemberCount(count), random) : [];
    if (args.length === 1) return firstMemberReply(members);
    return arrayReply(members, (out, member) => out.binary(member));
  });
}

function firstMemberReply([member]: readonly Key[]): SteppedReply {
  return (reply) => (member === undefined ? reply.null() : reply.binary(member));
}

function openScan(
  view: ReadView,
  keys: KeyOperationContext,
  key: Key,
): ScanSource<Key> | undefined {
  const set = readSet(view, keys, key);
  return (
    set && {
      nameOf: (member) => member,
      textsOf: (member) => [member],
      whole: () => (set.size > INTSET_MEMBERS_MAX ? undefined : collectIntegers(set.members())),
      page: (from, limit) => set.page(from, limit),
    }
  );
}

/** Redis 7.0 returns only integer sets in one call, and clients expect that version's paging. */
function* collectIntegers(members: Iterable<Key | undefined>): Steps<Key[] | undefined> {
  const all = yield* collectElementsIfAllSmall(members, (member) => member.length);
  return all?.every(isIntegerMember) === true ? yield* collectMembersWithinLimit(all) : undefined;
}

function combining(operation: SetOperation): CommandHandler {
  return (client, args, reply) => {
    return readInSlices(client, reply, function* (view, keys) {
      const sets = yield* readSets(view, keys, args);
      const members = yield* collectMembersWithinLimit(combineSets(operation, sets));
      return (out) => writeSet(out, members);
    });
  };
}

function storing(operation: SetOperation): CommandHandler {
  const event = `s${operation}store`;
  return (client, args, reply) => {
    const write: SlicedKeyWrite<number> = {
      keys: keyArguments(args),
      *steps(tx, keys) {
        const sets = yield* readSets(tx, keys, args.slice(1));
        const members = yield* collectMembersWithinLimit(combineSets(operation, sets));
        return yield* storeSet(tx, keys, { key: keyArgumentAt(args, 0), members, event });
      },
    };
    return writeInSlices(client, write, (size) => reply.integer(size));
  };
}

function sintercard(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const count = parsePositiveIntegerAt(args, 0, "numkeys");
  if (count >= args.length) {
    throw new ReplyError("ERR Number of keys can't be greater than number of args");
  }
  const limit = parseCardinalityLimit(args, 1 + count);
  return readInSlices(client, reply, function* (view, keys) {
    const sets = yield* readSets(view, keys, args.slice(1, 1 + count));
    const size = yield* countUpTo(combineSets("inter", sets), limit);
    return (out) => out.integer(size);
  });
}

function readSets(view: ReadView, keys: KeyOperationContext, names: readonly Buffer[]) {
  return mapInSteps(keyArguments(names), (key) => readSet(view, keys, key));
}

function writeSet(reply: ReplyWriter, members: readonly Key[]): Steps<void> {
  reply.set(members.length);
  return writeBinaries(reply, members);
}
