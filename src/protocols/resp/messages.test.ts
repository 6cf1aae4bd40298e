import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { respDatabase } from "../../../test/support/resp-database.ts";
import { CronosError } from "../../base/errors.ts";

const ok = "+OK\r\n";
const queued = "+QUEUED\r\n";

/**
 * Sets up two clients and a subscriber. heard() returns the messages received since its last call.
 */
async function listening(t: TestContext) {
  const database = await respDatabase();
  t.after(() => database.close());
  const a = await database.connect();
  const b = await database.connect();
  const ears = await database.connect();
  ears.ask("SUBSCRIBE news", "PSUBSCRIBE n*", "SSUBSCRIBE shard");
  await ears.match(/:2\r\n(?:.*\r\n){5}:1\r\n$/);
  const heard = async (): Promise<string> => {
    ears.ask("PING end");
    const text = await ears.match(/pong\r\n\$3\r\nend\r\n$/);
    const messages = [...text.matchAll(/\r\n\$4\r\nnews\r\n\$\d+\r\n(.*)\r\n/g)];
    const shards = [...text.matchAll(/\$5\r\nshard\r\n\$\d+\r\n(.*)\r\n/g)];
    return [...messages, ...shards].map(([, word]) => word).join(" ");
  };
  return { database, a, b, heard };
}

test("PUBLISH inside MULTI is sent at EXEC, and returns the number of subscribers", async (t) => {
  const { a, heard } = await listening(t);
  await a.check("MULTI", ok);
  await a.check("PUBLISH news one", queued);
  await a.check("SPUBLISH shard two", queued);
  assert.equal(await heard(), "");
  await a.check("EXEC", "*2\r\n:2\r\n:1\r\n");
  assert.equal(await heard(), "one one two");
  await a.check("MULTI", ok);
  await a.check("PUBLISH news three", queued);
  await a.check("DISCARD", ok);
  assert.equal(await heard(), "");
});

test("PUBLISH inside MULTI is not sent when EXEC does nothing or fails", async (t) => {
  const { database, a, b, heard } = await listening(t);
  await a.check("WATCH k", ok);
  await b.check("SET k 1", ok);
  a.ask("MULTI", "PUBLISH news one", "EXEC");
  await a.expect(`${ok}${queued}*-1\r\n`);
  a.ask("MULTI", "PUBLISH news two", "EVENT.ACK nobody", "EXEC");
  await a.match(/-NOSUCHDELIVERY .*\r\n$/);
  database.log.failNext(new CronosError("IO", "Disk is gone"));
  a.ask("MULTI", "SET k 2", "PUBLISH news three", "EXEC");
  await a.match(/-ERR Disk is gone\r\n$/);
  assert.equal(await heard(), "");
});

test("PUBLISH inside BEGIN is sent at COMMIT, if that succeeds", async (t) => {
  const { a, b, heard } = await listening(t);
  await a.check("BEGIN", ok);
  await a.check("PUBLISH news one", ":2\r\n");
  assert.equal(await heard(), "");
  await a.check("COMMIT", ok);
  assert.equal(await heard(), "one one");
  a.ask("BEGIN", "PUBLISH news two", "ROLLBACK", "BEGIN", "GET k", "SET l 1", "PUBLISH news three");
  await a.expect(`${ok}:2\r\n${ok}${ok}$-1\r\n${ok}:2\r\n`);
  await b.check("SET k 1", ok);
  a.ask("COMMIT");
  assert.match(await a.line(), /^-NOT_COMMITTED/);
  assert.equal(await heard(), "");
});

test("the messages of a connection keep their order", async (t) => {
  const { a, heard } = await listening(t);
  a.ask("MULTI", "SET k 1", "SPUBLISH shard 1", "EXEC", "SPUBLISH shard 2", "SPUBLISH shard 3");
  await a.match(/:1\r\n:1\r\n:1\r\n$/);
  assert.equal(await heard(), "1 2 3");
});

test("a transaction holds messages of 64 MiB at most", async (t) => {
  const { a } = await listening(t);
  const mebibytes = "x".repeat(8 * 1024 * 1024);
  await a.check("BEGIN", ok);
  for (let n = 0; n < 7; n++) await a.check(["PUBLISH", "elsewhere", mebibytes], ":0\r\n");
  a.ask(["PUBLISH", "elsewhere", mebibytes]);
  assert.match(await a.line(), /^-ERR Transaction must publish at most 67108864 bytes/);
  await a.check("ROLLBACK", ok);
});

for (const [last, reply] of [
  ["QUIT", ok],
  ["RESET", "+RESET\r\n"],
  ["UNSUBSCRIBE", ">3\r\n$11\r\nunsubscribe\r\n$3\r\nown\r\n:0\r\n"],
] as const) {
  test(`a subscriber gets its own delayed message before a pipelined ${last}`, async (t) => {
    const { a } = await listening(t);
    a.ask("HELLO 3", "SUBSCRIBE own");
    await a.match(/own\r\n:1\r\n$/);
    a.ask("SET k 1", "PUBLISH own x", last);
    const text = await a.match(/:1\r\n[^]*(OK|RESET|:0)\r\n$/);
    assert.equal(text, `${ok}:1\r\n>3\r\n$7\r\nmessage\r\n$3\r\nown\r\n$1\r\nx\r\n${reply}`);
  });
}

test("a client does not get the delayed message that it has sent before SUBSCRIBE", async (t) => {
  const { a } = await listening(t);
  a.ask("SET k 1", "PUBLISH own x", "SUBSCRIBE own");
  const replies = await a.match(/:1\r\n/);
  a.ask("PING");
  assert.doesNotMatch(replies + (await a.match(/pong\r\n\$0\r\n\r\n$/)), /message/);
});
