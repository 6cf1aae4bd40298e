/** Reads all keys of a running Redis server, some hundred at a time. */
import type { OtherKey, RedisKey, RedisKeys } from "./redis-keys.ts";
import { RespError } from "./resp-link.ts";
import type { RespLink, RespReply } from "./resp-link.ts";

const KEYS = 500;
const FIELDS = 1000;

const kinds: Readonly<Record<string, string>> = {
  list: "a list",
  set: "a set",
  zset: "a sorted set",
  stream: "a stream",
};

export interface KeysPage {
  /** Reading from here gives this page again. */
  readonly cursor: string;
  /** To be read before the next page. */
  readonly keys: RedisKeys;
}

export async function* readRedis(
  link: RespLink,
  now: () => number,
  from = "0",
): AsyncGenerator<KeysPage, void, undefined> {
  let cursor = from;
  do {
    const page = (await link.ask(["SCAN", cursor, "COUNT", KEYS])) as readonly RespReply[];
    yield { cursor, keys: readKeys(link, page[1] as readonly Buffer[], now) };
    cursor = String(page[0]);
  } while (cursor !== "0");
}

async function* readKeys(link: RespLink, keys: readonly Buffer[], now: () => number): RedisKeys {
  const facts = await link.run(
    keys.flatMap((key) => [
      ["TYPE", key],
      ["PTTL", key],
    ]),
  );
  // A key that may not be read must not pass for one of an unknown type.
  const refusal = facts.find((reply) => reply instanceof RespError);
  if (refusal !== undefined) throw link.refusal(refusal);
  const types = keys.map((_, at) => String(facts[at * 2]));
  const values = await link.run(
    keys.map((key, at) => {
      if (types[at] === "string") return ["GET", key];
      return types[at] === "hash" ? ["HSCAN", key, "0", "COUNT", FIELDS] : ["TYPE", key];
    }),
  );
  for (const [at, key] of keys.entries()) {
    const [type = "", value = null, left] = [types[at], values[at], Number(facts[at * 2 + 1])];
    // It has expired or was deleted meanwhile.
    if (type === "none" || value === null || left === -2) continue;
    const expiresAt = left >= 0 ? now() + left : undefined;
    if (type === "string" && Buffer.isBuffer(value)) yield { key, value, expiresAt };
    else if (type === "hash" && Array.isArray(value)) {
      yield* readHash(link, { key, expiresAt }, value as readonly RespReply[]);
    } else yield { key, kind: kinds[type] ?? `of the type ${type}` };
  }
}

async function* readHash(
  link: RespLink,
  { key, expiresAt }: Omit<RedisKey, "value">,
  first: readonly RespReply[],
): AsyncGenerator<RedisKey | OtherKey, void, undefined> {
  let page = first;
  for (let isMore = false; ; ) {
    const value = page[1] as readonly Buffer[];
    if (value.length > 0) yield { key, value, expiresAt, isMore };
    // Pages may be empty, also the first one.
    isMore ||= value.length > 0;
    const cursor = String(page[0]);
    if (cursor === "0") return;
    page = (await link.ask(["HSCAN", key, cursor, "COUNT", FIELDS])) as readonly RespReply[];
  }
}
