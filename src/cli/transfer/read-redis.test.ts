import assert from "node:assert/strict";
import { test } from "node:test";
import { readRedis } from "./read-redis.ts";
import { RespError } from "./resp-link.ts";
import type { RespCommand, RespLink, RespReply } from "./resp-link.ts";

const texts = (...words: readonly string[]): Buffer[] => words.map((word) => Buffer.from(word));

/** What is read of a server that gives these replies. */
async function read(replies: Readonly<Record<string, RespReply>>): Promise<string[]> {
  const replyTo = (command: RespCommand) => replies[command.slice(0, 3).join(" ")] ?? null;
  const link: Pick<RespLink, "ask" | "run" | "refusal"> = {
    ask: async (command) => replyTo(command),
    run: async (commands) => commands.map(replyTo),
    refusal: ({ message }) => assert.fail(message),
  };
  const found: string[] = [];
  for await (const { cursor, keys } of readRedis(link as RespLink, () => 1_000, "7")) {
    for await (const key of keys) {
      const rest = "kind" in key ? [key.kind] : [key.value, key.expiresAt, key.isMore];
      found.push([cursor, key.key, ...rest].join(" ").trim());
    }
  }
  return found;
}

test("readRedis() begins a hash with its first fields, and leaves out what is gone", async () => {
  const found = await read({
    "SCAN 7 COUNT": ["9", texts("gone", "h")],
    "TYPE gone": "none",
    "TYPE h": "hash",
    "PTTL h": 5,
    "HSCAN h 0": ["1", []],
    "HSCAN h 1": ["2", texts("a", "1")],
    "HSCAN h 2": ["0", texts("b", "2")],
    "SCAN 9 COUNT": ["0", texts("l")],
    "TYPE l": "list",
    "PTTL l": -1,
  });
  assert.deepEqual(found, ["7 h a,1 1005 false", "7 h b,2 1005 true", "9 l a list"]);
});

test("readRedis() fails with a key that the user may not read", async () => {
  const replies = { "SCAN 7 COUNT": ["0", texts("k")], "TYPE k": new RespError("NOPERM") };
  await assert.rejects(read(replies), /NOPERM/);
});
