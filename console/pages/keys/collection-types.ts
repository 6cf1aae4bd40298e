/** How the console reads and changes each type of key that has elements. */
import { runRedisCommand } from "../../api/command.ts";
import type { Page } from "../../state/paging.ts";
import { escapeBytes } from "../../text/bytes.ts";
import type { Bytes } from "../../text/bytes.ts";
import type { NameValuePair, PairTableConfig } from "./pairs.tsx";

const PAGE = 100;

export interface CollectionType {
  readonly nouns: readonly [one: string, many: string];
  readonly title: string;
  readonly pairs: (key: Bytes) => PairTableConfig;
  readonly load: (key: Bytes, after: string, signal: AbortSignal) => Promise<Page<NameValuePair>>;
}

/** The handlers for each Redis collection type. The cursor of the first page is "0". */
export const collectionTypes: Readonly<Record<string, CollectionType>> = {
  hash: {
    nouns: ["field", "fields"],
    title: "Fields",
    pairs: (key) => ({ noun: "Field", set: ["HSET", key], remove: ["HDEL", key] }),
    load: scanned("HSCAN", pairsOf),
  },
  list: {
    nouns: ["element", "elements"],
    title: "Elements",
    // Lists are read-only: indexes shift while a queue is in use, so an edit could hit another
    // element.
    pairs: () => ({ noun: "Index" }),
    load: ranked<Bytes>(["LRANGE"], (value, index) => [String(index), value]),
  },
  set: {
    nouns: ["member", "members"],
    title: "Members",
    pairs: (key) => ({ noun: "Member", valueTitle: false, remove: ["SREM", key] }),
    load: scanned("SSCAN", (members) => members.map((member) => [member, member])),
  },
  zset: {
    nouns: ["member", "members"],
    title: "Members",
    pairs: (key) => ({ noun: "Member", valueTitle: "Score", remove: ["ZREM", key] }),
    load: ranked<NameValuePair>(["ZRANGE", "WITHSCORES"], ([member, score]) => [
      member,
      String(score),
    ]),
  },
  stream: {
    nouns: ["entry", "entries"],
    title: "Entries",
    pairs: (key) => ({ noun: "Entry", valueTitle: "Fields", remove: ["XDEL", key] }),
    async load(key, after, signal) {
      const words = ["XRANGE", key, `(${after}`, "+", "COUNT", PAGE];
      const entries = await runRedisCommand<[string, Bytes[]][]>(words, signal);
      const items = entries.map(([id, fields]): NameValuePair => [id, fieldsText(fields)]);
      return { items, next: entries[PAGE - 1]?.[0] };
    },
  },
};

function scanned(
  name: string,
  itemsOf: (flat: Bytes[]) => NameValuePair[],
): CollectionType["load"] {
  return async (key, after, signal) => {
    const words = [name, key, after, "COUNT", PAGE];
    const [cursor, flat] = await runRedisCommand<[string, Bytes[]]>(words, signal);
    return { items: itemsOf(flat), next: cursor === "0" ? undefined : cursor };
  };
}

function ranked<Item>(
  [name, ...options]: readonly [string, ...string[]],
  pairOf: (item: Item, rank: number) => NameValuePair,
): CollectionType["load"] {
  return async (key, after, signal) => {
    const start = Number(after);
    const found = await runRedisCommand<Item[]>(
      [name, key, start, start + PAGE - 1, ...options],
      signal,
    );
    const items = found.map((item, at) => pairOf(item, start + at));
    return { items, next: found.length < PAGE ? undefined : String(start + PAGE) };
  };
}

function pairsOf(flat: readonly Bytes[]): NameValuePair[] {
  return flat.flatMap((name, at): NameValuePair[] =>
    at % 2 === 0 ? [[name, flat[at + 1] ?? ""]] : [],
  );
}

/** Formats the fields of a stream entry like a JSON object, except that names may repeat. */
function fieldsText(fields: readonly Bytes[]): string {
  const quoted = (each: Bytes) =>
    JSON.stringify(typeof each === "string" ? each : escapeBytes(each));
  return `{${pairsOf(fields)
    .map((pair) => pair.map(quoted).join(": "))
    .join(", ")}}`;
}
