/** Implements SORT and SORT_RO. */
import { keyAfterPrefix } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import { toBinaryString } from "../../../engine/auth/binary.ts";
import { redisAclCategoriesByCommand } from "../../../engine/operations/redis-categories.ts";
import { sortElements, sortAndStore } from "../../../models/keys/sort.ts";
import type { SortRequest } from "../../../models/keys/sort.ts";
import type { CommandHandler, RespClient } from "../command.ts";
import { ReplyError, syntaxError } from "../reply-error.ts";
import {
  defineCommands,
  firstKeyPositions,
  parseIntegerAt,
  keyArgumentAt,
  slowReadFlags,
  upperCaseArgumentAt,
  slowWriteFlags,
} from "./arguments.ts";
import { readInSlices, writeInSlices } from "../sliced-commands.ts";
import type { SlicedKeyWrite } from "../../../engine/keys/sliced-key-writer.ts";

const unknown = { type: "unknown", spec: {} };
const keySearch = { begin: unknown, find: unknown };
const optionArguments = new Map(Object.entries({ LIMIT: 2, BY: 1, GET: 1, STORE: 1 }));

export const sortCommands = defineCommands(
  { group: "generic", arity: -2, keys: firstKeyPositions, keySearch },
  {
    sort: {
      flags: [...slowWriteFlags, "movablekeys"],
      since: "1.0.0",
      summary: "Returns or stores the sorted elements of a list, set or sorted set",
      findKeys: (args) => {
        const store = optionsIn(args).findLast(({ word }) => word === "STORE");
        return store === undefined ? [0] : [0, store.at];
      },
      readsOtherKeys: hasPatterns,
      run: sortAs("sort"),
    },
    sort_ro: {
      flags: [...slowReadFlags, "movablekeys"],
      since: "7.0.0",
      summary: "Returns the sorted elements of a list, set or sorted set",
      readsOtherKeys: hasPatterns,
      run: sortAs("sort_ro"),
    },
  },
);

/**
 * Lists the options, each with the index of its first argument. `word` is empty if an option lacks
 * arguments.
 */
function optionsIn(args: readonly Buffer[]) {
  const options: { readonly word: string; readonly at: number }[] = [];
  for (let at = 1; at < args.length;) {
    const word = upperCaseArgumentAt(args, at++);
    const end = at + (optionArguments.get(word) ?? 0);
    options.push({ word: end <= args.length ? word : "", at });
    at = end;
  }
  return options;
}

function hasPatterns(args: readonly Buffer[]): boolean {
  return optionsIn(args).some(({ word, at }) => {
    return (word === "BY" || word === "GET") && keyArgumentAt(args, at).includes("*");
  });
}

function sortAs(command: string): CommandHandler {
  return (client, args, reply) => {
    const { request, store } = parse(client, command, args);
    if (store === undefined) {
      return readInSlices(client, reply, function* (view, keys) {
        const values = yield* sortElements(view, keys, request);
        return (out) => {
          out.array(values.length);
          return forEachInSteps(values, (value) => {
            if (value === undefined) out.null();
            else out.binary(value);
            return value?.length ?? 0;
          });
        };
      });
    }
    const write: SlicedKeyWrite<number> = {
      keys: [request.key, store],
      usesOtherKeys: hasPatterns(args),
      steps: (tx, keys) => sortAndStore(tx, keys, { request, key: store }),
    };
    return writeInSlices(client, write, (size) => reply.integer(size));
  };
}

function parse(client: RespClient, command: string, args: readonly Buffer[]) {
  const request: SortRequest = {
    key: keyArgumentAt(args, 0),
    by: undefined,
    get: [],
    offset: 0,
    count: -1,
    isDescending: false,
    isAlphabetic: false,
    ordersSets: client.session.isInScript,
  };
  let store: Key | undefined;
  for (const { word, at } of optionsIn(args)) {
    if (word === "ASC" || word === "DESC") request.isDescending = word === "DESC";
    else if (word === "ALPHA") request.isAlphabetic = true;
    else if (word === "LIMIT") {
      request.offset = parseIntegerAt(args, at);
      request.count = parseIntegerAt(args, at + 1);
    } else if (word === "STORE" && command === "sort") {
      store = keyArgumentAt(args, at);
      request.ordersSets = true;
    } else if (word === "BY" || word === "GET") {
      const pattern = keyArgumentAt(args, at);
      const reason = whyDenied(client, command, pattern);
      if (reason) throw new ReplyError(`ERR ${word} option of SORT denied ${reason}.`);
      if (word === "GET") request.get.push(pattern);
      else if (request.by?.includes("*") ?? true) request.by = pattern;
    } else throw syntaxError();
  }
  return { request, store };
}

/** Returns a reason for denial unless the user may read every key that the pattern can produce. */
function whyDenied({ account, session }: RespClient, command: string, pattern: string) {
  const star = pattern.indexOf("*");
  if (star < 0) return undefined;
  const begin = pattern.slice(0, star);
  const denial = account.access.denial({
    command,
    categories: redisAclCategoriesByCommand.get(command) ?? [],
    namespaces: [toBinaryString(session.namespaceName)],
    keys: [],
    ranges: [{ begin, end: keyAfterPrefix(begin) }],
    reads: true,
    writes: false,
    channels: [],
    arePatterns: false,
  });
  return denial && "due to insufficient ACL permissions";
}
