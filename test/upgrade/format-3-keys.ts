/** The Redis data types, scripts and numbered databases, which format 3 added. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";

/** Sends a command, and resolves with its reply as text. */
export type SendCommand = (...words: string[]) => Promise<string>;

const FAR_MS = Date.UTC(2090, 0, 1);
/** Enough elements for several rows, and for the indexes over these rows. */
const numbers = Array.from({ length: 600 }, (_, n) => String(n));
const longMember = "m".repeat(3_000);
const script = "return redis.call('ZCARD', KEYS[1])";
const library = `#!lua name=sizes
redis.register_function('length', function(keys) return redis.call('LLEN', keys[1]) end)`;

export async function writeKeys(ask: SendCommand): Promise<void> {
  const commands = [
    `RPUSH {list}old ${numbers.join(" ")}`,
    "LTRIM {list}old 2 -1",
    "LINSERT {list}old AFTER 299 inserted",
    "RENAME {list}old list",
    `SADD set ${numbers.join(" ")} ${longMember}`,
    `PEXPIREAT set ${FAR_MS}`,
    `ZADD ranking ${numbers.map((n) => `-${n}.25 ${n}`).join(" ")} +inf top`,
    "ZPOPMIN ranking 100",
    ...[1, 2, 3, 4, 5].map((n) => `XADD stream ${n}-1 field ${n}`),
    "XDEL stream 4-1",
    "XGROUP CREATE stream readers 0",
    "XREADGROUP GROUP readers ann COUNT 2 STREAMS stream >",
    "XACK stream readers 1-1",
    "PFADD visitors ann bob cy",
    "SELECT 5",
    "RPUSH list other",
    "SELECT 0",
  ];
  for (const command of commands) await ask(...command.split(" "));
  await ask("SCRIPT", "LOAD", script);
  await ask("FUNCTION", "LOAD", library);
}

/** Checks the keys, and modifies the collections to exercise their counts and indexes. */
export async function checkKeys(ask: SendCommand): Promise<void> {
  const replies: Readonly<Record<string, unknown>> = {
    "LRANGE list 0 -1": [numbers.slice(2, 300), "inserted", numbers.slice(300)],
    "LINDEX list 298": "inserted",
    "FCALL length 1 list": 599,
    "LPUSH list new": 600,
    "SCARD set": 601,
    "PEXPIRETIME set": FAR_MS,
    [`SREM set ${longMember} ${numbers.join(" ")}`]: 601,
    "ZRANGE ranking 0 -1 REV": ["top", numbers.slice(0, 500)],
    "ZMSCORE ranking 7 top": "-7.25,inf",
    [`EVALSHA ${createHash("sha1").update(script).digest("hex")} 1 ranking`]: 501,
    "ZADD ranking -250 new": 1,
    "ZRANK ranking new": 250,
    "XLEN stream": 4,
    "XPENDING stream readers": "1,2-1,2-1,ann,1",
    "XREADGROUP GROUP readers bob STREAMS stream >": "stream,3-1,field,3,5-1,field,5",
    "PFADD visitors bob": 0,
    "PFCOUNT visitors": 3,
    "SELECT 5": "OK",
    "LPOP list 2": "other",
  };
  for (const [command, expected] of Object.entries(replies)) {
    assert.equal(await ask(...command.split(" ")), String(expected), command.slice(0, 50));
  }
}
