/** Implements the commands on ranges of sorted sets. */
import type { Steps } from "../../../../base/steps.ts";
import { countSortedRange } from "../../../../models/keys/sorted/ranges.ts";
import type {
  RangeBound,
  LexRangeBound,
  SortedSetRangeQuery,
  SortedSetRange,
  ScoreOrLexRange,
} from "../../../../models/keys/sorted/ranges.ts";
import { parseDouble } from "../../../../models/keys/sorted/scores.ts";
import {
  readSortedSet,
  removeSortedRange,
  readSortedSetRange,
  storeSortedSet,
} from "../../../../models/keys/sorted/sorted-sets.ts";
import type { CommandHandler, RespClient } from "../../command.ts";
import { ReplyError, syntaxError } from "../../reply-error.ts";
import type { ReplyWriter } from "../../reply-writer.ts";
import {
  defineCommands,
  firstKeyPositions,
  firstTwoKeyPositions,
  parseIntegerAt,
  isKeyword,
  keyArgumentAt,
  fastReadFlags,
  slowReadFlags,
  slowRemoveFlags,
  slowWriteFlags,
} from "../arguments.ts";
import { writeScoredMembersInSteps } from "./replies.ts";
import { readInSlices, writeInSlices } from "../../sliced-commands.ts";
import type { SteppedReply } from "../../sliced-commands.ts";
import type { SlicedKeyWrite } from "../../../../engine/keys/sliced-key-writer.ts";
import type { KeyOperationContext } from "../../../../models/keys/keys.ts";
import type { ReadView } from "../../../../store/base-tree.ts";

export const sortedSetRangeCommands = defineCommands(
  { group: "sorted-set", keys: firstKeyPositions },
  {
    zrange: {
      arity: -4,
      flags: slowReadFlags,
      since: "1.2.0",
      summary: "Returns a range of members by position, score or name",
      run: reading({}),
    },
    zrevrange: {
      arity: -4,
      flags: slowReadFlags,
      since: "1.2.0",
      summary: "Returns members by position, from the highest score",
      run: reading({ by: "rank", reverse: true }),
    },
    zrangebyscore: {
      arity: -4,
      flags: slowReadFlags,
      since: "1.0.5",
      summary: "Returns the members with a range of scores",
      run: reading({ by: "score", reverse: false }),
    },
    zrevrangebyscore: {
      arity: -4,
      flags: slowReadFlags,
      since: "2.2.0",
      summary: "Returns the members with a range of scores, in reverse",
      run: reading({ by: "score", reverse: true }),
    },
    zrangebylex: {
      arity: -4,
      flags: slowReadFlags,
      since: "2.8.9",
      summary: "Returns the members with a range of names",
      run: reading({ by: "lex", reverse: false }),
    },
    zrevrangebylex: {
      arity: -4,
      flags: slowReadFlags,
      since: "2.8.9",
      summary: "Returns the members with a range of names, in reverse",
      run: reading({ by: "lex", reverse: true }),
    },
    zrangestore: {
      arity: -5,
      flags: slowWriteFlags,
      since: "6.2.0",
      summary: "Stores a range of members",
      keys: firstTwoKeyPositions,
      run: zrangestore,
    },
    zcount: {
      arity: 4,
      flags: fastReadFlags,
      since: "2.0.0",
      summary: "Counts the members with a range of scores",
      run: counting("score"),
    },
    zlexcount: {
      arity: 4,
      flags: fastReadFlags,
      since: "2.8.9",
      summary: "Counts the members with a range of names",
      run: counting("lex"),
    },
    zremrangebyrank: {
      arity: 4,
      flags: slowRemoveFlags,
      since: "2.0.0",
      summary: "Removes members by position",
      run: removing("rank"),
    },
    zremrangebyscore: {
      arity: 4,
      flags: slowRemoveFlags,
      since: "1.2.0",
      summary: "Removes the members with a range of scores",
      run: removing("score"),
    },
    zremrangebylex: {
      arity: 4,
      flags: slowRemoveFlags,
      since: "2.8.9",
      summary: "Removes the members with a range of names",
      run: removing("lex"),
    },
  },
);

/** The range settings that a command's name implies. Options may supply the omitted settings. */
interface Form {
  readonly by?: SortedSetRange["by"];
  readonly reverse?: boolean;
  readonly stores?: true;
}

function reading(form: Form): CommandHandler {
  return (client, args, reply) => {
    const request = { query: queryOf(args, form), key: keyArgumentAt(args, 0) };
    return readInSlices(client, reply, (view, keys) => readRange(view, keys, request));
  };
}

function* readRange(
  view: ReadView,
  keys: KeyOperationContext,
  { key, query }: { readonly key: string; readonly query: ReturnType<typeof queryOf> },
): Steps<SteppedReply> {
  const entries = yield* readSortedSetRange(readSortedSet(view, keys, key), query);
  return (out) => writeScoredMembersInSteps(out, entries, query.withScores);
}

function zrangestore(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const query = queryOf(args.slice(1), { stores: true });
  const key = keyArgumentAt(args, 0);
  const source = keyArgumentAt(args, 1);
  const write: SlicedKeyWrite<number> = {
    keys: [key, source],
    *steps(tx, keys) {
      const entries = yield* readSortedSetRange(readSortedSet(tx, keys, source), query);
      if (query.reverse === true) entries.reverse();
      return yield* storeSortedSet(tx, keys, { key, entries, event: "zrangestore" });
    },
  };
  return writeInSlices(client, write, (size) => reply.integer(size));
}

function counting(by: ScoreOrLexRange["by"]): CommandHandler {
  return (client, args, reply) => {
    const request = { range: valueRangeOf(args, by, false), key: keyArgumentAt(args, 0) };
    return readInSlices(client, reply, (view, keys) => countRange(view, keys, request));
  };
}

function* countRange(
  view: ReadView,
  keys: KeyOperationContext,
  { key, range }: { readonly key: string; readonly range: ScoreOrLexRange },
): Steps<SteppedReply> {
  const count = yield* countSortedRange(readSortedSet(view, keys, key), range);
  return (out) => out.integer(count);
}

function removing(by: SortedSetRange["by"]): CommandHandler {
  return (client, args, reply) => {
    const request = { key: keyArgumentAt(args, 0), range: rangeOf(args, by, false) };
    return writeInSlices(
      client,
      { keys: [request.key], steps: (tx, keys) => removeSortedRange(tx, keys, request) },
      (count) => reply.integer(count),
    );
  };
}

function queryOf(
  args: readonly Buffer[],
  form: Form,
): SortedSetRangeQuery & { withScores: boolean } {
  let { by, reverse } = form;
  let withScores = false;
  let offset = 0;
  let count = -1;
  for (let at = 3; at < args.length; at++) {
    if (form.stores !== true && isKeyword(args[at], "WITHSCORES")) withScores = true;
    else if (reverse === undefined && isKeyword(args[at], "REV")) reverse = true;
    else if (by === undefined && isKeyword(args[at], "BYSCORE")) by = "score";
    else if (by === undefined && isKeyword(args[at], "BYLEX")) by = "lex";
    else if (at + 2 < args.length && isKeyword(args[at], "LIMIT")) {
      offset = parseIntegerAt(args, ++at);
      count = parseIntegerAt(args, ++at);
    } else throw syntaxError();
  }
  by ??= "rank";
  reverse ??= false;
  if (by === "rank" && count !== -1) {
    const rule = "LIMIT is only supported in combination with either BYSCORE or BYLEX";
    throw new ReplyError(`ERR syntax error, ${rule}`);
  }
  if (by === "lex" && withScores) {
    throw new ReplyError("ERR syntax error, WITHSCORES not supported in combination with BYLEX");
  }
  return { range: rangeOf(args, by, reverse), reverse, offset, count, withScores };
}

function rangeOf(
  args: readonly Buffer[],
  by: SortedSetRange["by"],
  reverse: boolean,
): SortedSetRange {
  if (by !== "rank") return valueRangeOf(args, by, reverse);
  return { by, min: parseIntegerAt(args, 1), max: parseIntegerAt(args, 2) };
}

/** Parses a score range or lexicographic range. A reversed range gives the upper bound first. */
function valueRangeOf(
  args: readonly Buffer[],
  by: ScoreOrLexRange["by"],
  reverse: boolean,
): ScoreOrLexRange {
  const min = keyArgumentAt(args, reverse ? 2 : 1);
  const max = keyArgumentAt(args, reverse ? 1 : 2);
  if (by === "score") return { by, min: scoreBound(min), max: scoreBound(max) };
  return { by, min: memberBound(min), max: memberBound(max) };
}

function scoreBound(text: string): RangeBound<number> {
  const isExclusive = text.startsWith("(");
  const number = isExclusive ? text.slice(1) : text;
  // Redis accepts an empty string and leading whitespace in a bound, though not in a score.
  const value = number === "" ? 0 : parseDouble(number.replace(/^[\t-\r ]+/, ""));
  if (Number.isNaN(value)) throw new ReplyError("ERR min or max is not a float");
  return { value, isExclusive };
}

function memberBound(text: string): LexRangeBound {
  if (text === "-" || text === "+") return text === "-" ? "first" : "last";
  const isExclusive = text.startsWith("(");
  if (isExclusive || text.startsWith("[")) return { value: text.slice(1), isExclusive };
  throw new ReplyError("ERR min or max not valid string range item");
}
