/**
 * A conversation is a list of RESP commands with their expected replies. Conversations run against
 * CronosDB, and those that use only Redis commands also run against redis-server.
 *
 * Expected replies use this notation:
 *
 *   "+OK" "-ERR text" ":1" "$bulk" "nil"   a simple reply, an error, a number, a string, null
 *   [a, b]                                 an array
 *   map(a, b, …)                           a map; in RESP2 an array of keys and values
 *   pairs([a, b], …)                       an array of pairs; in RESP2 a flat array
 *   anyOrder([a, b])                       an array whose elements may come in any order
 */
import assert from "node:assert/strict";
import type { RespConnection } from "../support/resp-connection.ts";
import { readReplies } from "../support/resp-reader.ts";
import type { Reply } from "../support/resp-reader.ts";

export type RespVersion = 2 | 3;
export type ExpectedReply = string | readonly ExpectedReply[] | ((version: RespVersion) => Shown);
type Shown = string | readonly Shown[];
/** A command, as a space-separated string or an array of words, and its expected reply. */
export type ConversationStep = readonly [command: string | readonly string[], reply: ExpectedReply];

export interface Conversation {
  readonly name: string;
  readonly steps: readonly ConversationStep[];
}

export function map(...items: readonly ExpectedReply[]): ExpectedReply {
  return (version) => {
    const shown = items.map((item) => expectedOf(item, version));
    return version === 3 ? ["map", ...shown] : shown;
  };
}

export function pairs(
  ...items: readonly (readonly [ExpectedReply, ExpectedReply])[]
): ExpectedReply {
  return (version) => {
    const shown = items.map((pair) => pair.map((item) => expectedOf(item, version)));
    return version === 3 ? shown : shown.flat();
  };
}

export function anyOrder(items: readonly ExpectedReply[]): ExpectedReply {
  return (version) => ["any order", ...sorted(items.map((item) => expectedOf(item, version)))];
}

/** Sends all commands of the conversation in one write and checks their replies. */
export async function runConversation(
  connection: RespConnection,
  { name, steps }: Conversation,
  version: RespVersion,
): Promise<void> {
  connection.ask(["HELLO", String(version)], "FLUSHALL", ["ECHO", "ready"]);
  await connection.match(/ready\r\n$/);
  connection.ask(...steps.map(([command]) => command), ["ECHO", "the end"]);
  const replies = readReplies(await connection.match(/the end\r\n$/));
  steps.forEach(([command, expected], at) => {
    const want = expectedOf(expected, version);
    const got = shownReply(replies[at] as Reply);
    const words = typeof command === "string" ? command : command.join(" ");
    assert.deepEqual(inOrderOf(want, got), want, `${name}: ${words}`);
  });
  assert.equal(replies.length, steps.length + 1, `${name}: one reply for each command`);
}

function expectedOf(expected: ExpectedReply, version: RespVersion): Shown {
  if (typeof expected === "string") return expected;
  if (typeof expected === "function") return expected(version);
  return expected.map((item) => expectedOf(item, version));
}

const prefixes = { simple: "+", error: "-", bulk: "$", verbatim: "$", number: ":" } as const;

function shownReply(reply: Reply): Shown {
  if (reply.type === "null") return "nil";
  if ("text" in reply) return prefixes[reply.type] + reply.text;
  const items = reply.items.map((item) => shownReply(item));
  return reply.type === "map" ? ["map", ...items] : items;
}

/** Sorts the parts of a reply that are expected with anyOrder(). */
function inOrderOf(want: Shown, got: Shown): Shown {
  if (typeof want === "string" || typeof got === "string") return got;
  if (want[0] === "any order") return ["any order", ...sorted(got)];
  return got.map((item, at) => inOrderOf(want[at] ?? "", item));
}

function sorted(items: readonly Shown[]): Shown[] {
  return items.toSorted((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
}
