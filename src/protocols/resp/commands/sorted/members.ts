/** Implements the commands on individual members of sorted sets. */
import { keyFromBytes } from "../../../../base/key.ts";
import type { Key } from "../../../../base/key.ts";
import { mapInSteps } from "../../../../base/steps.ts";
import type { Steps } from "../../../../base/steps.ts";
import { addManyToSortedSet, FEW_ITEMS_MAX } from "../../../../models/keys/bulk-adds.ts";
import { removeManyFromSortedSet } from "../../../../models/keys/bulk-removals.ts";
import { notFloatMessage } from "../../../../models/keys/key-error.ts";
import type { KeyOperationContext } from "../../../../models/keys/keys.ts";
import { parseScore, formatScore } from "../../../../models/keys/sorted/scores.ts";
import type { ScoredMember } from "../../../../models/keys/sorted/sorted-set.ts";
import {
  addToSortedSet,
  readSortedSet,
  removeFromSortedSet,
} from "../../../../models/keys/sorted/sorted-sets.ts";
import type {
  SortedSetAddRequest,
  SortedSetAddResult,
} from "../../../../models/keys/sorted/sorted-sets.ts";
import type { ReadView } from "../../../../store/base-tree.ts";
import type { CommandHandler, RespClient } from "../../command.ts";
import { arityError, ReplyError, syntaxError } from "../../reply-error.ts";
import type { ReplyWriter } from "../../reply-writer.ts";
import {
  arrayReply,
  readInSlices,
  writeAndReplyInSlices,
  slicedReadHandler,
} from "../../sliced-commands.ts";
import type { SteppedReply } from "../../sliced-commands.ts";
import {
  defineCommands,
  firstKeyPositions,
  isKeyword,
  keyArgumentAt,
  parsePairsInSteps,
  fastReadFlags,
  slowReadFlags,
  fastRemoveFlags,
  fastWriteFlags,
} from "../arguments.ts";
import { removeMembers } from "../change-members.ts";
import { validateRandomMemberCount, parseRandomMemberCount } from "../member-arguments.ts";
import {
  collectElementsIfAllSmall,
  elementScanHandler,
  UNPAGED_SCAN_ELEMENTS_MAX,
} from "../scan.ts";
import type { ScanSource } from "../scan.ts";
import { readSortedSetArgument, writeScoredMembersInSteps, writeScore } from "./replies.ts";

export const sortedSetMemberCommands = defineCommands(
  { group: "sorted-set", keys: firstKeyPositions },
  {
    zadd: {
      arity: -4,
      flags: fastWriteFlags,
      since: "1.2.0",
      summary: "Adds members, or changes their scores",
      itemArguments: 2,
      run: adding([]),
    },
    zincrby: {
      arity: 4,
      flags: fastWriteFlags,
      since: "1.2.0",
      summary: "Adds to the score of a member",
      run: adding(["INCR"]),
    },
    zrem: {
      arity: -3,
      flags: fastRemoveFlags,
      since: "1.2.0",
      summary: "Removes members and returns how many of them existed",
      run: removeMembers(removeFromSortedSet, removeManyFromSortedSet),
    },
    zcard: {
      arity: 2,
      flags: fastReadFlags,
      since: "1.2.0",
      summary: "Counts the members of a sorted set",
      run: (client, args, reply) => reply.integer(readSortedSetArgument(client, args)?.size ?? 0),
    },
    zscore: {
      arity: 3,
      flags: fastReadFlags,
      since: "1.2.0",
      summary: "Returns the score of a member",
      run: zscore,
    },
    zmscore: {
      arity: -3,
      flags: fastReadFlags,
      since: "6.2.0",
      summary: "Returns the scores of several members",
      run: slicedReadHandler(zmscore),
    },
    zrank: {
      arity: -3,
      flags: fastReadFlags,
      since: "2.0.0",
      summary: "Returns the position of a member, from the lowest score",
      run: ranking("zrank"),
    },
    zrevrank: {
      arity: -3,
      flags: fastReadFlags,
      since: "2.0.0",
      summary: "Returns the position of a member, from the highest score",
      run: ranking("zrevrank"),
    },
    zrandmember: {
      arity: -2,
      flags: slowReadFlags,
      since: "6.2.0",
      summary: "Returns random members",
      run: zrandmember,
    },
    zscan: {
      arity: -3,
      flags: slowReadFlags,
      since: "2.8.0",
      summary: "Iterates over a sorted set; returns some members and a cursor",
      run: elementScanHandler(openScan),
    },
  },
);

const addOptions = ["NX", "XX", "GT", "LT", "CH", "INCR"] as const;
type AddOption = (typeof addOptions)[number];

function adding(implied: readonly AddOption[]): CommandHandler {
  return (client, args, reply) => {
    const options = [...implied];
    let at = 1;
    for (; at < args.length; at++) {
      const option = addOptions.find((word) => isKeyword(args[at], word));
      if (option === undefined) break;
      options.push(option);
    }
    const add = addRequest(args, at, options);
    const countOf = ({ added, updated }: Omit<SortedSetAddResult, "score">): number =>
      options.includes("CH") ? added + updated : added;
    if (args.length - at > 2 * FEW_ITEMS_MAX) {
      return writeAndReplyInSlices(client, reply, {
        keys: [add.key],
        *steps(tx, keys) {
          const entries = yield* parsePairsInSteps(args, at, entryAt);
          const result = yield* addManyToSortedSet(tx, keys, { ...add, entries });
          return (out) => out.integer(countOf(result));
        },
      });
    }
    for (; at < args.length; at += 2) add.entries.push(entryAt(args, at));
    const keys = client.session.keys();
    const result = client.session.write((tx) => addToSortedSet(tx, keys, add));
    if (add.increments === true) return writeScore(reply, result.score);
    return reply.integer(countOf(result));
  };
}

function entryAt(args: readonly Buffer[], at: number): ScoredMember {
  const score = parseScore(keyArgumentAt(args, at));
  if (Number.isNaN(score)) throw new ReplyError(notFloatMessage);
  return { member: keyArgumentAt(args, at + 1), score };
}

/** Checks the options, and returns the request without its entries. */
function addRequest(
  args: readonly Buffer[],
  from: number,
  options: AddOption[],
): SortedSetAddRequest & { readonly entries: ScoredMember[] } {
  const has = (option: AddOption): boolean => options.includes(option);
  const pairs = (args.length - from) / 2;
  if (pairs === 0 || !Number.isInteger(pairs)) throw syntaxError();
  if (has("NX") && has("XX")) {
    throw new ReplyError("ERR XX and NX options at the same time are not compatible");
  }
  if (Number(has("NX")) + Number(has("GT")) + Number(has("LT")) > 1) {
    throw new ReplyError("ERR GT, LT, and/or NX options at the same time are not compatible");
  }
  if (has("INCR") && pairs > 1) {
    throw new ReplyError("ERR INCR option supports a single increment-element pair");
  }
  return {
    key: keyArgumentAt(args, 0),
    entries: [],
    only: has("NX") ? "absent" : has("XX") ? "present" : undefined,
    onlyIf: has("GT") ? "greater" : has("LT") ? "less" : undefined,
    increments: has("INCR"),
  };
}

function zscore(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  writeScore(reply, readSortedSetArgument(client, args)?.scoreOf(keyArgumentAt(args, 1)));
}

function* zmscore(
  view: ReadView,
  keys: KeyOperationContext,
  args: readonly Buffer[],
): Steps<SteppedReply> {
  const set = readSortedSet(view, keys, keyArgumentAt(args, 0));
  const scores = yield* mapInSteps(args.slice(1), (member) => set?.scoreOf(keyFromBytes(member)));
  return arrayReply(scores, writeScore);
}

/** Returns the handler of ZRANK or ZREVRANK, which supports the WITHSCORE option of Redis 7.2. */
function ranking(name: "zrank" | "zrevrank"): CommandHandler {
  return slicedReadHandler(function* (view, keys, args) {
    const withScore = isKeyword(args[2], "WITHSCORE");
    if (args.length > (withScore ? 3 : 2)) throw arityError(name);
    const set = readSortedSet(view, keys, keyArgumentAt(args, 0));
    const found = set && (yield* set.findRank(keyArgumentAt(args, 1), name === "zrevrank"));
    return (out) => {
      if (found === undefined) return withScore ? out.nullArray() : out.null();
      if (withScore) out.array(2);
      out.integer(found.rank);
      if (withScore) writeScore(out, found.score);
    };
  });
}

function zrandmember(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const count = args.length > 1 ? parseRandomMemberCount(args, "WITHSCORES") : 1;
  const { random } = client.session;
  return readInSlices(client, reply, function* (view, keys) {
    const set = readSortedSet(view, keys, keyArgumentAt(args, 0));
    const entries = set ? yield* set.sample(validateRandomMemberCount(count), random) : [];
    return (out) => {
      if (args.length > 1) return writeScoredMembersInSteps(out, entries, args.length === 3);
      return entries[0] === undefined ? out.null() : out.binary(entries[0].member);
    };
  });
}

function openScan(
  view: ReadView,
  keys: KeyOperationContext,
  key: Key,
): ScanSource<ScoredMember> | undefined {
  const set = readSortedSet(view, keys, key);
  return (
    set && {
      nameOf: ({ member }) => member,
      textsOf: ({ member, score }) => [member, formatScore(score)],
      whole: () =>
        set.size > UNPAGED_SCAN_ELEMENTS_MAX
          ? undefined
          : collectElementsIfAllSmall(set.all(), ({ member }) => member.length),
      page: (from, limit) => set.page(from, limit),
    }
  );
}
