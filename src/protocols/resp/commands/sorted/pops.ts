/** Implements the commands that pop members from sorted sets, including their blocking forms. */
import type { Steps } from "../../../../base/steps.ts";
import { keyTypeCodes } from "../../../../models/keys/header.ts";
import type { SteppedTransaction } from "../../../../models/keys/hidden-collections.ts";
import type { KeyOperationContext } from "../../../../models/keys/keys.ts";
import { popFromSortedSetInSteps } from "../../../../models/keys/sorted/sorted-sets.ts";
import type { SortedSetPopRequest } from "../../../../models/keys/sorted/sorted-sets.ts";
import { keySpecForNumKeysArgument } from "../../command-keys.ts";
import type { CommandHandler } from "../../command.ts";
import { syntaxError } from "../../reply-error.ts";
import { arrayReply, writeAndReplyInSlices } from "../../sliced-commands.ts";
import type { SteppedReply } from "../../sliced-commands.ts";
import {
  defineCommands,
  firstKeyPositions,
  isKeyword,
  keyArgumentAt,
  keyArgumentsFrom,
  fastRemoveFlags,
} from "../arguments.ts";
import { parseBlockTimeoutAt } from "../blocking.ts";
import { parsePopCount } from "../member-arguments.ts";
import { multiPopHandler, popFromFirstKey } from "../multi-pop.ts";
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

function pop(end: SortedSetPopRequest["end"]): CommandHandler {
  return (client, args, reply) => {
    if (args.length > 2) throw syntaxError();
    const request = { key: keyArgumentAt(args, 0), end, count: parsePopCount(args) };
    const steps = args.length === 2 ? popPairs : popOne;
    return writeAndReplyInSlices(client, reply, {
      keys: [request.key],
      steps: (tx, keys) => steps(tx, keys, request),
    });
  };
}

function* popPairs(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  request: SortedSetPopRequest,
): Steps<SteppedReply> {
  const popped = yield* popFromSortedSetInSteps(tx, keys, request);
  return (out) => writeScoredMembersInSteps(out, popped, true);
}

function* popOne(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  request: SortedSetPopRequest,
): Steps<SteppedReply> {
  const popped = yield* popFromSortedSetInSteps(tx, keys, request);
  return (out) => {
    out.array(2 * popped.length);
    for (const entry of popped) writeScoredMember(out, entry);
  };
}

function bpop(end: SortedSetPopRequest["end"]): CommandHandler {
  return (client, args, reply) => {
    return popFromFirstKey(client, reply, {
      args,
      keys: keyArgumentsFrom(args.slice(0, -1), 0),
      type,
      timeoutMs: parseBlockTimeoutAt(args, args.length - 1),
      pop: (tx, keys, key) => popOneWithKey(tx, keys, { key, end, count: 1 }),
    });
  };
}

function* popOneWithKey(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  request: SortedSetPopRequest,
): Steps<SteppedReply | undefined> {
  const entry = (yield* popFromSortedSetInSteps(tx, keys, request))[0];
  if (entry === undefined) return undefined;
  return (out) => {
    out.array(3);
    out.binary(request.key);
    writeScoredMember(out, entry);
  };
}

function endAt(args: readonly Buffer[], at: number): SortedSetPopRequest["end"] {
  if (isKeyword(args[at], "MIN")) return "min";
  if (isKeyword(args[at], "MAX")) return "max";
  throw syntaxError();
}
