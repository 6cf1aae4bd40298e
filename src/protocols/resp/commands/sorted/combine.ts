/** Implements unions, intersections and differences of sorted sets. */
import { mapInSteps } from "../../../../base/steps.ts";
import type { Steps } from "../../../../base/steps.ts";
import type { KeyOperationContext } from "../../../../models/keys/keys.ts";
import type { SetOperation } from "../../../../models/keys/sets/sets.ts";
import {
  combineSortedSetsUnordered,
  combineSortedSets,
  readSortedSetOperand,
} from "../../../../models/keys/sorted/combine.ts";
import type {
  CombineSortedSetsRequest,
  SortedSetOperand,
} from "../../../../models/keys/sorted/combine.ts";
import { parseScore } from "../../../../models/keys/sorted/scores.ts";
import { storeSortedSet } from "../../../../models/keys/sorted/sorted-sets.ts";
import type { ReadView } from "../../../../store/base-tree.ts";
import { keySpecForNumKeysArgument } from "../../command-keys.ts";
import type { CommandHandler, RespClient } from "../../command.ts";
import { ReplyError, syntaxError } from "../../reply-error.ts";
import type { ReplyWriter } from "../../reply-writer.ts";
import {
  argumentAt,
  defineCommands,
  firstKeyPositions,
  parseIntegerAt,
  isKeyword,
  keyArgumentAt,
} from "../arguments.ts";
import { parseCardinalityLimit, countUpTo } from "../member-arguments.ts";
import { writeScoredMembersInSteps } from "./replies.ts";
import { keyArguments, readInSlices, writeInSlices } from "../../sliced-commands.ts";
import type { SlicedKeyWrite } from "../../../../engine/keys/sliced-key-writer.ts";

const reads = {
  arity: -3,
  flags: ["readonly", "movablekeys"],
  ...keySpecForNumKeysArgument(1),
} as const;
const stores = {
  arity: -4,
  flags: ["write", "denyoom", "movablekeys"],
  keys: firstKeyPositions,
  ...keySpecForNumKeysArgument(2, [0]),
} as const;

export const sortedSetCombineCommands = defineCommands(
  { group: "sorted-set" },
  {
    zunion: {
      ...reads,
      since: "6.2.0",
      summary: "Returns the union of sorted sets",
      run: reading("union"),
    },
    zunionstore: {
      ...stores,
      since: "2.0.0",
      summary: "Stores the union of sorted sets",
      run: storing("union"),
    },
    zinter: {
      ...reads,
      since: "6.2.0",
      summary: "Returns the intersection of sorted sets",
      run: reading("inter"),
    },
    zinterstore: {
      ...stores,
      since: "2.0.0",
      summary: "Stores the intersection of sorted sets",
      run: storing("inter"),
    },
    zdiff: {
      ...reads,
      since: "6.2.0",
      summary: "Returns the difference of sorted sets",
      run: reading("diff"),
    },
    zdiffstore: {
      ...stores,
      since: "6.2.0",
      summary: "Stores the difference of sorted sets",
      run: storing("diff"),
    },
    zintercard: {
      ...reads,
      since: "7.0.0",
      summary: "Counts the intersection of sorted sets",
      run: zintercard,
    },
  },
);

function reading(operation: SetOperation): CommandHandler {
  return (client, args, reply) => {
    return readInSlices(client, reply, function* (view, keys) {
      const sources = yield* sourcesOf(view, keys, { name: `z${operation}`, args });
      const combination = yield* withOptions({ operation, sources }, args, true);
      const entries = yield* combineSortedSets(combination);
      return (out) => writeScoredMembersInSteps(out, entries, combination.withScores);
    });
  };
}

function storing(operation: SetOperation): CommandHandler {
  const name = `z${operation}store`;
  return (client, all, reply) => {
    const args = all.slice(1);
    const write: SlicedKeyWrite<number> = {
      keys: keyArguments(stores.findKeys(all).map((at) => argumentAt(all, at))),
      *steps(tx, keys) {
        const sources = yield* sourcesOf(tx, keys, { name, args });
        const combination = yield* withOptions({ operation, sources }, args, false);
        const entries = yield* combineSortedSets(combination);
        return yield* storeSortedSet(tx, keys, {
          key: keyArgumentAt(all, 0),
          entries,
          event: name,
        });
      },
    };
    return writeInSlices(client, write, (size) => reply.integer(size));
  };
}

function zintercard(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  return readInSlices(client, reply, function* (view, keys) {
    const sources = yield* sourcesOf(view, keys, { name: "zintercard", args });
    const limit = parseCardinalityLimit(args, 1 + sources.length);
    const size = yield* countUpTo(
      combineSortedSetsUnordered({ operation: "inter", sources }),
      limit,
    );
    return (out) => out.integer(size);
  });
}

/** Opens the source keys. `args` must start with the number of keys. */
function sourcesOf(
  view: ReadView,
  keys: KeyOperationContext,
  { name, args }: { readonly name: string; readonly args: readonly Buffer[] },
): Steps<SortedSetOperand[]> {
  const length = parseIntegerAt(args, 0);
  if (length < 1) throw new ReplyError(`ERR at least 1 input key is needed for '${name}' command`);
  if (length >= args.length) throw syntaxError();
  const names = keyArguments(args.slice(1, 1 + length));
  return mapInSteps(names, (key) => readSortedSetOperand(view, keys, key));
}

function* withOptions(
  { operation, sources }: CombineSortedSetsRequest,
  args: readonly Buffer[],
  allowsScores: boolean,
): Steps<CombineSortedSetsRequest & { readonly withScores: boolean }> {
  let weights: CombineSortedSetsRequest["weights"];
  let aggregate: CombineSortedSetsRequest["aggregate"];
  let withScores = false;
  for (let at = 1 + sources.length; at < args.length; at++) {
    if (allowsScores && isKeyword(args[at], "WITHSCORES")) withScores = true;
    else if (operation === "diff") throw syntaxError();
    else if (at + sources.length < args.length && isKeyword(args[at], "WEIGHTS")) {
      weights = yield* mapInSteps(sources, () => parseScore(keyArgumentAt(args, ++at)));
      if (weights.some(Number.isNaN)) throw new ReplyError("ERR weight value is not a float");
    } else if (at + 1 < args.length && isKeyword(args[at], "AGGREGATE")) {
      const word = keyArgumentAt(args, ++at).toLowerCase();
      if (word !== "sum" && word !== "min" && word !== "max") throw syntaxError();
      aggregate = word;
    } else throw syntaxError();
  }
  return { operation, sources, weights, aggregate, withScores };
}
