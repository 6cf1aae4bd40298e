/** Implements the commands that pop members from sorted sets, including their blocking forms. */
import type { Key } from "../../../../base/key.ts";
import { keyTypeCodes } from "../../../../models/keys/header.ts";
import type { ScoredMember } from "../../../../models/keys/sorted/sorted-set.ts";
import {
  popFromSortedSet,
  popFromSortedSetInSteps,
} from "../../../../models/keys/sorted/sorted-sets.ts";
import type { SortedSetPopRequest } from "../../../../models/keys/sorted/sorted-sets.ts";
import { keySpecForNumKeysArgument } from "../../command-keys.ts";
import type { CommandHandler, RespClient } from "../../command.ts";
import { syntaxError } from "../../reply-error.ts";
import { arrayReply, writeAndReplyInSlices } from "../../sliced-commands.ts";
import {
  defineCommands,
  firstKeyPositions,
  isKeyword,
  keyArgumentAt,
  keyArgumentsFrom,
  fastRemoveFlags,
} from "../arguments.ts";
import { replyOrBlock, parseBlockTimeoutAt } from "../blocking.ts";
import { parsePopCount } from "../member-arguments.ts";
import { multiPopHandler } from "../multi-pop.ts";
import type { MultiPop } from "../multi-pop.ts";
import { writeScoredMembersInSteps, writeScoredMember } from "./replies.ts";

const type = keyTypeCodes.zset;
const plain = { arity: -2, flags: fastRemoveFlags, keys: firstKeyPositions, since: "5.0.0" };
const blocking = {
  arity: -3,
  flags: ["write", "noscript", "blocking", "fast"],
  keys: { first: 1, last: -2, step: 1 },
  since: "5.0.0",
} as const;

const multiPop: MultiPop<SortedSetPopRequest["end"]> = {
  type,
  endAt,
  *pop(tx, keys, request) {
    const entries = yield* popFromSortedSetInSteps(tx, keys, request);
    if (entries.length === 0) return undefined;
    return arrayReply(entries, (out, entry) => {
      out.array(2);
      writeScoredMember(out, entry);
    });
  },
};

export const sortedSetPopCommands = defineCommands(
  { group: "sorted-set" },
  {
    zpopmin: { ...plain, summary: "Removes and returns the lowest members", run: pop("min") },
    zpopmax: { ...plain, summary: "Removes and returns the highest members", run: pop("max") },
    bzpopmin: { ...blocking, summary: "ZPOPMIN that waits for one of the keys", run: bpop("min") },
    bzpopmax: { ...blocking, summary: "ZPOPMAX that waits for one of the keys", run: bpop("max") },
    zmpop: {
      arity: -4,
      flags: ["write", "movablekeys"],
      ...keySpecForNumKeysArgument(1),
      since: "7.0.0",
      summary: "Removes and returns members of the first sorted set that has some",
      run: multiPopHandler(multiPop, { isBlocking: false }),
    },
    bzmpop: {
      arity: -5,
      flags: ["write", "blocking", "movablekeys"],
      ...keySpecForNumKeysArgument(2),
      since: "7.0.0",
      summary: "ZMPOP that waits for one of the keys",
      run: multiPopHandler(multiPop, { isBlocking: true }),
    },
  },
);

interface Popped {
  readonly key: Key;
  readonly entries: readonly ScoredMember[];
}

function popFrom({ session }: RespClient, request: SortedSetPopRequest): Popped | undefined {
  const keys = session.keys();
  const entries = session.write((tx) => popFromSortedSet(tx, keys, request));
  return entries.length === 0 ? undefined : { key: request.key, entries };
}

function pop(end: SortedSetPopRequest["end"]): CommandHandler {
  return (client, args, reply) => {
    if (args.length > 2) throw syntaxError();
    const request = { key: keyArgumentAt(args, 0), end, count: parsePopCount(args) };
    if (args.length === 2) {
      return writeAndReplyInSlices(client, reply, {
        keys: [request.key],
        *steps(tx, keys) {
          const popped = yield* popFromSortedSetInSteps(tx, keys, request);
          return (out) => writeScoredMembersInSteps(out, popped, true);
        },
      });
    }
    const entries = popFrom(client, request)?.entries ?? [];
    reply.array(2 * entries.length);
    for (const entry of entries) writeScoredMember(reply, entry);
  };
}

function bpop(end: SortedSetPopRequest["end"]): CommandHandler {
  return (client, args, reply) => {
    return replyOrBlock(client, args, {
      keys: keyArgumentsFrom(args.slice(0, -1), 0),
      type,
      timeoutMs: parseBlockTimeoutAt(args, args.length - 1),
      attempt: (key) => popFrom(client, { key, end, count: 1 }),
      answer: (popped) => {
        if (popped === undefined) return reply.nullArray();
        reply.array(3);
        reply.binary(popped.key);
        for (const entry of popped.entries) writeScoredMember(reply, entry);
      },
    });
  };
}

function endAt(args: readonly Buffer[], at: number): SortedSetPopRequest["end"] {
  if (isKeyword(args[at], "MIN")) return "min";
  if (isKeyword(args[at], "MAX")) return "max";
  throw syntaxError();
}
