import assert from "node:assert/strict";
import { test } from "node:test";
import { flatParts } from "../../../test/support/value-parts.ts";
import { scanRedisKeyPages } from "./read-redis.ts";
import { RespError } from "../resp-reply-parser.ts";
import type { RespReply } from "../resp-reply-parser.ts";
import type { RespCommand, PipelinedRespClient } from "./pipelined-resp-client.ts";

const texts = (...words: readonly string[]): Buffer[] => words.map((word) => Buffer.from(word));

/** Returns the keys that are read from a server that sends these replies. */
async function read(
  replies: Readonly<Record<string, RespReply>>,
  hasExpiringFields = false,
): Promise<string[]> {
  const replyTo = (command: RespCommand) => {
    return replies[command.join(" ")] ?? replies[command.slice(0, 3).join(" ")] ?? null;
  };
  const link: Pick<PipelinedRespClient, "request" | "run" | "toError"> = {
    request: async (command) => replyTo(command),
    run: async (commands) => commands.map(replyTo),
    toError: ({ message }) => assert.fail(message),
  };
  const found: string[] = [];
  const scan = { now: () => 1_000, from: "7", hasExpiringFields };
  for await (const { cursor, keys } of scanRedisKeyPages(link as PipelinedRespClient, scan)) {
    for await (const key of keys) {
      const rest = "kind" in key ? [key.kind] : [flatParts(key.parts), key.expiresAt, key.isMore];
      found.push([cursor, key.key, ...rest].join(" ").trim());
    }
  }
  return found;
}

test("scanRedisKeyPages() merges the small pages of a hash, and omits deleted keys", async () => {
  const found = await read({
    "SCAN 7 COUNT": ["9", texts("gone", "h")],
    "TYPE gone": "none",
    "TYPE h": "hash",
    "PTTL h": 5,
    "PEXPIRETIME h": new RespError("ERR unknown command"),
    "HSCAN h 0": ["1", []],
    "HSCAN h 1": ["2", texts("a", "1")],
    "HSCAN h 2": ["0", texts("b", "2")],
    "SCAN 9 COUNT": ["0", texts("l")],
    "TYPE l": "array",
    "PTTL l": -1,
  });
  assert.deepEqual(found, ["7 h a,1,b,2 1005 false", "9 l an array"]);
});

test("scanRedisKeyPages() fails with a key that the user may not read", async () => {
  const replies = { "SCAN 7 COUNT": ["0", texts("k")], "TYPE k": new RespError("NOPERM") };
  await assert.rejects(read(replies), /NOPERM/);
});

test("scanRedisKeyPages() takes the time of an expiry from the server", async () => {
  const key = { "TYPE k": "string", "PTTL k": 5, "PEXPIRETIME k": 77, "GET k": Buffer.from("v") };
  const found = await read({ "SCAN 7 COUNT": ["0", texts("k")], ...key });
  assert.deepEqual(found, ["7 k v 77 false"]);
});

test("scanRedisKeyPages() copies nothing of a hash that has an expiring field", async () => {
  const replies = {
    "SCAN 7 COUNT": ["0", texts("large", "plain", "small")],
    ...Object.fromEntries(["large", "plain", "small"].map((key) => [`TYPE ${key}`, "hash"])),
    ...Object.fromEntries(["large", "plain", "small"].map((key) => [`PTTL ${key}`, -1])),
    "HSCAN large 0": ["1", Array.from({ length: 1_000 }, () => texts("a", "1")).flat()],
    "HSCAN large 1": ["0", texts("b", "2")],
    "HTTL large FIELDS": [-1],
    "HTTL large FIELDS 1 b": [60],
    "HSCAN plain 0": ["0", texts("a", "1")],
    "HTTL plain FIELDS 1 a": [-1],
    "HSCAN small 0": ["0", texts("a", "1", "b", "2")],
    "HTTL small FIELDS 2 a b": [-1, 0],
  };
  const kind = "a hash with fields that expire";
  const expected = [`7 large ${kind}`, "7 plain a,1  false", `7 small ${kind}`];
  assert.deepEqual(await read(replies, true), expected);
});
