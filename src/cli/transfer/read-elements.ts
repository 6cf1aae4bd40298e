/** Reads the value of one key of a running server, page by page. */
import { must } from "../../base/assert.ts";
import { keyFromBytes } from "../../base/key.ts";
import type { RdbValueElement } from "../../models/keys/rdb/value-elements.ts";
import { parseDouble } from "../../models/keys/sorted/scores.ts";
import {
  adjacentStreamId,
  formatStreamId,
  parseStreamId,
} from "../../models/keys/streams/stream-id.ts";
import type { StreamId } from "../../models/keys/streams/stream-id.ts";
import { RespError } from "../resp-reply-parser.ts";
import type { RespReply } from "../resp-reply-parser.ts";
import {
  keyAndValueByteLength,
  KEY_PIECE_BYTES_MAX,
  KEY_PIECE_ELEMENTS_MAX,
} from "./redis-keys.ts";
import type { RespCommand, PipelinedRespClient } from "./pipelined-resp-client.ts";

/**
 * The first page is small because elements may be megabytes long. Their sizes determine the later
 * page sizes.
 */
const firstPage: Page = { from: "0", count: 24 };

interface Page {
  readonly from: string;
  readonly count: number;
}

interface PagedType {
  command(key: Buffer, page: Page): RespCommand;
  parse(reply: RespReply, page: Page): { parts: RdbValueElement[]; next?: string | undefined };
}

/** The reader for each key type, keyed by the reply to TYPE. */
const types: Readonly<Record<string, PagedType>> = {
  string: {
    command: (key) => ["GET", key],
    parse: (value) => ({ parts: Buffer.isBuffer(value) ? [{ kind: "string", value }] : [] }),
  },
  hash: scanned("HSCAN", (flat) => {
    return pairsOf(flat).map(([name, value]) => ({ kind: "hash", name, value }));
  }),
  set: scanned("SSCAN", (members) => members.map((value) => ({ kind: "set", value }))),
  zset: scanned("ZSCAN", (flat) => {
    return pairsOf(flat).map(([value, score]) => {
      return { kind: "zset", value, score: parseDouble(String(score)) };
    });
  }),
  list: {
    command: (key, { from, count }) => ["LRANGE", key, from, Number(from) + count - 1],
    parse: (reply, { from, count }) => {
      const parts = (reply as Buffer[]).map((value) => ({ kind: "list", value }) as const);
      return { parts, next: parts.length < count ? undefined : String(Number(from) + count) };
    },
  },
  stream: {
    command: (key, { from, count }) => ["XRANGE", key, from, "+", "COUNT", count],
    parse: (reply, { count }) => {
      const parts = (reply as [Buffer, Buffer[]][]).map(([id, fields]) => {
        return { kind: "entry", id: idOf(id), fields } as const;
      });
      return { parts, next: idAfter(parts[count - 1]?.id) };
    },
  },
};

export interface KeyWithFirstPage {
  readonly key: Buffer;
  readonly type: string;
  /** The reply to firstElementPageCommand(). */
  readonly first: RespReply;
}

/**
 * Returns the command that reads a key's first page, or undefined if CronosDB does not support the
 * type.
 */
export function firstElementPageCommand(key: Buffer, type: string): RespCommand | undefined {
  return types[type]?.command(key, firstPage);
}

/**
 * Yields a key's elements in pages, which may be empty. It stops early if the key is deleted or
 * replaced.
 */
export async function* readRedisKeyElements(
  link: PipelinedRespClient,
  { key, type, first }: KeyWithFirstPage,
  now: () => number,
): AsyncGenerator<readonly RdbValueElement[], void> {
  const { command, parse } = must(types[type]);
  for (let page = firstPage, reply = nullIfDeleted(link, first); reply !== null;) {
    const { parts, next } = parse(reply, page);
    yield parts;
    if (next === undefined) break;
    const fitting = Math.ceil(
      (KEY_PIECE_BYTES_MAX * (parts.length || 1)) / keyAndValueByteLength({ key, parts }),
    );
    page = { from: next, count: Math.min(fitting, KEY_PIECE_ELEMENTS_MAX) };
    reply = await ask(link, command(key, page));
  }
  if (type === "stream") yield* readGroups(link, key, now);
}

/**
 * Yields the counters and consumer groups of a stream. Servers before Redis 7 have fewer counters.
 */
async function* readGroups(
  link: PipelinedRespClient,
  key: Buffer,
  now: () => number,
): AsyncGenerator<RdbValueElement[], void> {
  const list = async (...command: RespCommand) => ((await ask(link, command)) ?? []) as RespReply[];
  const about = fieldsOf(await list("XINFO", "STREAM", key));
  if (about.size === 0) return;
  const maxDeletedId = idOf(about.get("max-deleted-entry-id") ?? "0");
  const entriesAdded = Number(about.get("entries-added") ?? about.get("length"));
  const counters = { lastId: idOf(about.get("last-generated-id")), maxDeletedId, entriesAdded };
  yield [{ kind: "stream", ...counters }];
  for (const group of (await list("XINFO", "GROUPS", key)).map(fieldsOf)) {
    const name = group.get("name") as Buffer;
    const lastId = idOf(group.get("last-delivered-id"));
    const entriesRead = Number(group.get("entries-read") ?? -1);
    const consumers = (await list("XINFO", "CONSUMERS", key, name)).map(fieldsOf).map((each) => {
      const seenAt = now() - Number(each.get("idle"));
      return { kind: "consumer", name: keyFromBytes(each.get("name") as Buffer), seenAt } as const;
    });
    yield [{ kind: "group", name: keyFromBytes(name), lastId, entriesRead }, ...consumers];
    for (let from: string | undefined = "-"; from !== undefined;) {
      const page = await list("XPENDING", key, name, from, "+", KEY_PIECE_ELEMENTS_MAX);
      const parts = page.map((each) => pendingOf(each, now()));
      yield parts;
      from = idAfter(parts[KEY_PIECE_ELEMENTS_MAX - 1]?.id);
    }
  }
}

function pendingOf(reply: RespReply, now: number): RdbValueElement & { kind: "pending" } {
  const [id, owner, idleMs, deliveries] = reply as [Buffer, Buffer, number, number];
  const deliveredAt = idleMs < 0 ? 0 : Math.max(0, now - idleMs);
  return { kind: "pending", id: idOf(id), consumer: keyFromBytes(owner), deliveredAt, deliveries };
}

function scanned(name: string, partsOf: (flat: readonly Buffer[]) => RdbValueElement[]): PagedType {
  return {
    command: (key, { from, count }) => [name, key, from, "COUNT", count],
    parse: (reply) => {
      const [cursor, flat] = reply as [Buffer, Buffer[]];
      return { parts: partsOf(flat), next: String(cursor) === "0" ? undefined : String(cursor) };
    },
  };
}

async function ask(link: PipelinedRespClient, command: RespCommand): Promise<RespReply> {
  return nullIfDeleted(link, (await link.run([command]))[0] ?? null);
}

/**
 * Returns the reply, or null if the key or group no longer exists. Throws for other error replies.
 */
function nullIfDeleted(link: PipelinedRespClient, reply: RespReply): RespReply {
  if (!(reply instanceof RespError)) return reply;
  if (/^(?:WRONGTYPE|NOGROUP|ERR no such key)/.test(reply.message)) return null;
  throw link.toError(reply);
}

function pairsOf<T>(flat: readonly T[]): [T, T][] {
  return flat.flatMap((first, at): [T, T][] => (at % 2 === 0 ? [[first, flat[at + 1] as T]] : []));
}

function fieldsOf(reply: RespReply): ReadonlyMap<string, RespReply> {
  return new Map(pairsOf(reply as RespReply[]).map(([name, value]) => [String(name), value]));
}

function idOf(text: RespReply | undefined): StreamId {
  return must(parseStreamId(String(text)));
}

/** Returns the next possible stream id, because exclusive ranges would require Redis 6.2. */
function idAfter(id: StreamId | undefined): string | undefined {
  const next = id && adjacentStreamId(id, 1);
  return next && formatStreamId(next);
}
