/** Reads all keys of a running Redis server, a few hundred at a time. */
import { firstElementPageCommand, readRedisKeyElements } from "./read-elements.ts";
import type { KeyWithFirstPage } from "./read-elements.ts";
import {
  keyAndValueByteLength,
  EXPIRING_HASH_DESCRIPTION,
  KEY_PIECE_BYTES_MAX,
  KEY_PIECE_ELEMENTS_MAX,
} from "./redis-keys.ts";
import type { RedisKeyWithValue, RedisKeyIterable } from "./redis-keys.ts";
import { RespError } from "../resp-reply-parser.ts";
import type { RespReply } from "../resp-reply-parser.ts";
import type { RespCommand, PipelinedRespClient } from "./pipelined-resp-client.ts";

const KEYS = 500;
/** The approximate total size of the string values that are read in one batch. */
const STRING_BYTES = 16 * 1024 * 1024;

export interface KeysPage {
  /** The SCAN cursor that returns this page. */
  readonly cursor: string;
  /** The page's keys, which must be consumed before the next page is requested. */
  readonly keys: RedisKeyIterable;
}

export interface KeyScanOptions {
  readonly now: () => number;
  /** The cursor to begin at. */
  readonly from?: string | undefined;
  /** Whether hashes must be searched for fields that expire. */
  readonly hasExpiringFields?: boolean;
}

export async function* scanRedisKeyPages(
  link: PipelinedRespClient,
  scan: KeyScanOptions,
): AsyncGenerator<KeysPage, void, undefined> {
  let cursor = scan.from ?? "0";
  do {
    const page = (await link.request(["SCAN", cursor, "COUNT", KEYS])) as readonly RespReply[];
    yield { cursor, keys: readPage(link, page[1] as readonly Buffer[], scan) };
    cursor = String(page[0]);
  } while (cursor !== "0");
}

async function* readPage(
  link: PipelinedRespClient,
  keys: readonly Buffer[],
  scan: KeyScanOptions,
): RedisKeyIterable {
  // STRLEN returns an error for other types, which counts as size 0.
  const sizes = await link.run(keys.map((key) => ["STRLEN", key]));
  let first = 0;
  let bytes = 0;
  for (const [at, size] of sizes.entries()) {
    bytes += typeof size === "number" ? size : 0;
    if (bytes < STRING_BYTES && at + 1 < keys.length) continue;
    yield* readKeys(link, keys.slice(first, at + 1), scan);
    first = at + 1;
    bytes = 0;
  }
}

async function* readKeys(
  link: PipelinedRespClient,
  keys: readonly Buffer[],
  scan: KeyScanOptions,
): RedisKeyIterable {
  const requestedAt = scan.now();
  // Throw on error replies, so that a permission error is not mistaken for an unknown type.
  const facts = await allReplies(
    link,
    keys.flatMap((key) => [
      ["TYPE", key],
      ["PTTL", key],
    ]),
  );
  const types = keys.map((_, at) => String(facts[at * 2]));
  const times = await expiryTimes(
    link,
    keys.filter((_, at) => Number(facts[at * 2 + 1]) >= 0),
  );
  const commands = keys.map((key, at) => firstElementPageCommand(key, types[at] ?? ""));
  const values = await link.run(commands.map((command) => command ?? ["PING"]));
  const begun = keys.map((key, at) => ({ key, type: types[at] ?? "", first: values[at] ?? null }));
  const hashes = begun.filter(({ type }) => scan.hasExpiringFields === true && type === "hash");
  const expiring = await withExpiringFields(link, hashes, scan);
  for (const [at, each] of begun.entries()) {
    const { key, type } = each;
    const left = Number(facts[at * 2 + 1]);
    // The key has expired or was deleted since the scan.
    if (type === "none" || left === -2) continue;
    const expiresAt = left >= 0 ? (times.get(key) ?? requestedAt + left) : undefined;
    if (expiring.has(key)) yield { key, kind: EXPIRING_HASH_DESCRIPTION };
    else if (commands[at] !== undefined) yield* readKey(link, { ...each, expiresAt }, scan);
    else yield { key, kind: type === "array" ? "an array" : `of the type ${type}` };
  }
}

/** Yields the pieces of a key. Small pages are merged, so that a small key is a single piece. */
async function* readKey(
  link: PipelinedRespClient,
  begun: KeyWithFirstPage & { readonly expiresAt?: number | undefined },
  { now }: KeyScanOptions,
): AsyncGenerator<RedisKeyWithValue, void> {
  let piece: RedisKeyWithValue = {
    key: begun.key,
    parts: [],
    expiresAt: begun.expiresAt,
    isMore: false,
  };
  for await (const page of readRedisKeyElements(link, begun, now)) {
    const { length } = piece.parts;
    if (
      length > 0 &&
      (length + page.length > KEY_PIECE_ELEMENTS_MAX ||
        keyAndValueByteLength(piece) >= KEY_PIECE_BYTES_MAX)
    ) {
      yield piece;
      piece = { ...piece, parts: page, isMore: true };
    } else piece = { ...piece, parts: piece.parts.concat(page) };
  }
  if (piece.parts.length > 0) yield piece;
}

/** Runs the commands and returns their replies. Throws the first error reply. */
async function allReplies(
  link: PipelinedRespClient,
  commands: readonly RespCommand[],
): Promise<readonly RespReply[]> {
  const replies = commands.length === 0 ? [] : await link.run(commands);
  const refusal = replies.find((reply) => reply instanceof RespError);
  if (refusal !== undefined) throw link.toError(refusal);
  return replies;
}

/**
 * Returns the exact expiry time of each key. The map is empty before Redis 7, which lacks
 * PEXPIRETIME.
 */
async function expiryTimes(
  link: PipelinedRespClient,
  keys: readonly Buffer[],
): Promise<Map<Buffer, number>> {
  const times = new Map<Buffer, number>();
  const replies = keys.length === 0 ? [] : await link.run(keys.map((key) => ["PEXPIRETIME", key]));
  for (const [at, key] of keys.entries()) {
    const time = replies[at];
    if (typeof time === "number" && time >= 0) times.set(key, time);
  }
  return times;
}

/**
 * Returns the hashes that have expiring fields. A large hash may have to be read completely before
 * any of it is copied.
 */
async function withExpiringFields(
  link: PipelinedRespClient,
  hashes: readonly KeyWithFirstPage[],
  scan: KeyScanOptions,
): Promise<ReadonlySet<Buffer>> {
  const found = new Set<Buffer>();
  let parts: RedisKeyWithValue[] = [];
  const search = async (): Promise<void> => {
    const commands = parts.map(({ key, parts: fields }) => {
      const names = fields.flatMap((field) => (field.kind === "hash" ? [field.name] : []));
      return ["HTTL", key, "FIELDS", names.length, ...names];
    });
    const replies = await allReplies(link, commands);
    for (const [at, { key }] of parts.entries()) {
      if ((replies[at] as readonly number[]).some((left) => left >= 0)) found.add(key);
    }
    parts = [];
  };
  for (const hash of hashes) {
    for await (const part of readKey(link, hash, scan)) {
      parts.push(part);
      if (part.isMore === true) await search();
      if (found.has(hash.key)) break;
    }
  }
  await search();
  return found;
}
