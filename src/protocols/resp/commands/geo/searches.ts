/** Implements the geo commands that find the members in an area. */
import { mapInSteps, sortInSteps } from "../../../../base/steps.ts";
import type { Steps } from "../../../../base/steps.ts";
import { searchGeoArea } from "../../../../models/keys/geo/geo-search.ts";
import type { GeoMatch } from "../../../../models/keys/geo/geo-search.ts";
import { compareScoredMembers } from "../../../../models/keys/sorted/sorted-set.ts";
import type { SortedSet } from "../../../../models/keys/sorted/sorted-set.ts";
import { readSortedSet, storeSortedSet } from "../../../../models/keys/sorted/sorted-sets.ts";
import type { CommandHandler } from "../../command.ts";
import type { ReplyWriter } from "../../reply-writer.ts";
import { arrayReply, readInSlices, writeAndReplyInSlices } from "../../sliced-commands.ts";
import {
  defineCommands,
  firstKeyPositions,
  firstTwoKeyPositions,
  keyArgumentAt,
  slowReadFlags,
  slowWriteFlags,
} from "../arguments.ts";
import { writeDistance, writePosition } from "./geo-values.ts";
import { findStoreKey, firstOptionOf, parseGeoSearch } from "./search-arguments.ts";
import type { GeoSearch, GeoSearchForm } from "./search-arguments.ts";

export const geoSearchCommands = defineCommands(
  { group: "geo", keys: firstKeyPositions, flags: slowReadFlags },
  {
    geosearch: {
      arity: -7,
      since: "6.2.0",
      summary: "Returns the members in a circle or box",
      run: searching({ name: "geosearch", starts: "options", stores: "never" }),
    },
    geosearchstore: {
      arity: -8,
      flags: slowWriteFlags,
      keys: firstTwoKeyPositions,
      since: "6.2.0",
      summary: "Stores the members in a circle or box",
      run: searching({ name: "geosearchstore", starts: "options", stores: "always" }),
    },
    georadius: {
      arity: -6,
      summary: "Returns or stores the members around a position",
      ...withStoreOption({ name: "georadius", starts: "position", stores: "by option" }),
    },
    georadius_ro: {
      arity: -6,
      since: "3.2.10",
      summary: "Returns the members around a position",
      run: searching({ name: "georadius_ro", starts: "position", stores: "never" }),
    },
    georadiusbymember: {
      arity: -5,
      summary: "Returns or stores the members around a member",
      ...withStoreOption({ name: "georadiusbymember", starts: "member", stores: "by option" }),
    },
    georadiusbymember_ro: {
      arity: -5,
      since: "3.2.10",
      summary: "Returns the members around a member",
      run: searching({ name: "georadiusbymember_ro", starts: "member", stores: "never" }),
    },
  },
);

function withStoreOption(form: GeoSearchForm) {
  const after = (keyword: string) => ({
    begin: { type: "keyword", spec: { keyword, startfrom: firstOptionOf(form) + 1 } },
    find: { type: "range", spec: { lastkey: 0, keystep: 1, limit: 0 } },
  });
  return {
    keySearch: after("STORE"),
    otherKeySearch: after("STOREDIST"),
    flags: [...slowWriteFlags, "movablekeys"] as const,
    since: "3.2.0",
    findKeys: (args: readonly Buffer[]): readonly number[] => {
      const store = findStoreKey(form, args);
      return store === undefined ? [0] : [0, store];
    },
    run: searching(form),
  };
}

function searching(form: GeoSearchForm): CommandHandler {
  const { stores } = form;
  return (client, args, reply) => {
    const source = keyArgumentAt(args, stores === "always" ? 1 : 0);
    const optionAt = stores === "by option" ? findStoreKey(form, args) : undefined;
    const storeAt = stores === "always" ? 0 : optionAt;
    if (storeAt === undefined) {
      return readInSlices(client, reply, function* (view, keys) {
        const set = readSortedSet(view, keys, source);
        const search = parseGeoSearch(form, args, set);
        const matches = yield* findMatches(set, search);
        return arrayReply(matches, (out, match) => writeMatch(out, match, search));
      });
    }
    const key = keyArgumentAt(args, storeAt);
    const event = stores === "always" ? "geosearchstore" : "georadiusstore";
    return writeAndReplyInSlices(client, reply, {
      keys: [key, source],
      *steps(tx, keys) {
        const set = readSortedSet(tx, keys, source);
        const search = parseGeoSearch(form, args, set);
        const scored = yield* mapInSteps(yield* findMatches(set, search), (match) => {
          const score = search.flags.has("STOREDIST") ? match.metres / search.unit : match.score;
          return { member: match.member, score };
        });
        const entries = yield* sortInSteps(scored, compareScoredMembers);
        const size = yield* storeSortedSet(tx, keys, { key, entries, event });
        return (out) => out.integer(size);
      },
    });
  };
}

function* findMatches(set: SortedSet | undefined, search: GeoSearch): Steps<GeoMatch[]> {
  const { centre, shape, count = Infinity } = search;
  if (set === undefined || centre === undefined || shape === undefined) return [];
  const takesAny = search.flags.has("ANY");
  const found = yield* searchGeoArea(set, { centre, shape }, takesAny ? count : Infinity);
  const order = search.order ?? (search.count === undefined || takesAny ? undefined : 1);
  if (order === undefined) return found;
  return (yield* sortInSteps(found, (a, b) => order * (a.metres - b.metres))).slice(0, count);
}

function writeMatch(reply: ReplyWriter, match: GeoMatch, { flags, unit }: GeoSearch): void {
  const details = ["WITHDIST", "WITHHASH", "WITHCOORD"].filter((flag) => flags.has(flag));
  if (details.length > 0) reply.array(1 + details.length);
  reply.binary(match.member);
  if (flags.has("WITHDIST")) writeDistance(reply, match.metres / unit);
  if (flags.has("WITHHASH")) reply.integer(Math.trunc(match.score));
  if (flags.has("WITHCOORD")) writePosition(reply, match.position);
}
