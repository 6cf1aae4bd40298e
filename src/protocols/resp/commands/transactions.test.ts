import assert from "node:assert/strict";
import { test } from "node:test";
import { respDatabase } from "../../../../test/support/resp-database.ts";
import type { RespConnection } from "../../../../test/support/resp-connection.ts";
import {
  SessionWatchedKeys,
  WATCHED_KEYS_PER_SLICE,
} from "../../../engine/sessions/session-watches.ts";
import { SimulatedClock } from "../../../ports/simulated-clock.ts";

type Database = Awaited<ReturnType<typeof respDatabase>>;

function scenario(
  name: string,
  run: (a: RespConnection, b: RespConnection, database: Database) => Promise<void>,
  clock?: SimulatedClock,
): void {
  test(name, async () => {
    const database = await respDatabase(clock);
    try {
      await run(await database.connect(), await database.connect(), database);
    } finally {
      await database.close();
    }
  });
}

const ok = "+OK\r\n";
const queued = "+QUEUED\r\n";

scenario("BEGIN shows own writes and hides them from others until COMMIT", async (a, b) => {
  await a.check("BEGIN", ok);
  await a.check("SET k 1", ok);
  await a.check("GET k", "$1\r\n1\r\n");
  await b.check("GET k", "$-1\r\n");
  await a.check("COMMIT", ok);
  await b.check("GET k", "$1\r\n1\r\n");
});

scenario("BEGIN … COMMIT in one write is answered in order", async (a) => {
  a.ask("SET k 1", "BEGIN", "GET k", "SET k 2", "COMMIT", "GET k");
  await a.expect(`${ok}${ok}$1\r\n1\r\n${ok}${ok}$1\r\n2\r\n`);
});

scenario("COMMIT names the key of a conflict and leaves nothing behind", async (a, b) => {
  await a.check("SET k 1", ok);
  await a.check("BEGIN", ok);
  await a.check("GET k", "$1\r\n1\r\n");
  await b.check("SET k 2", ok);
  await a.check("SET other 1", ok);
  a.ask("COMMIT");
  const text = await a.line();
  assert.match(text, /^-NOT_COMMITTED Transaction not committed due to conflict .*: key k$/);
  await a.check("GET other", "$-1\r\n");
  await a.check("COMMIT", "-TRANSACTION there is no transaction in progress.\r\n");
});

scenario("SNAPSHOTREAD ON leaves reads out of the check", async (a, b) => {
  await a.check("SNAPSHOTREAD x", "-ERR illegal argument for SNAPSHOTREAD: 'x'\r\n");
  await a.check("BEGIN", ok);
  await a.check("SNAPSHOTREAD ON", ok);
  await a.check("GET k", "$-1\r\n");
  await b.check("SET k 2", ok);
  await a.check("SET other 1", ok);
  await a.check("COMMIT", ok);
});

scenario("COMMIT RETURNING returns the position of the commit", async (a) => {
  await a.check("BEGIN", ok);
  await a.check("COMMIT RETURNING committed-version", ":-1\r\n");
  await a.check("BEGIN", ok);
  await a.check("SET k 1", ok);
  a.ask("COMMIT RETURNING committed-version");
  assert.match(await a.line(), /^:\d+$/);
  await a.check("BEGIN", ok);
  await a.check("SET k 2", ok);
  a.ask("COMMIT RETURNING versionstamp");
  assert.equal(await a.line(), "$10");
});

scenario("a disconnect rolls back", async (a, b) => {
  await a.check("BEGIN", ok);
  await a.check("SET k 1", ok);
  a.close();
  await b.check("GET k", "$-1\r\n");
});

scenario("EXEC runs the queue; a command that fails does not undo the others", async (a) => {
  await a.check("MULTI", ok);
  await a.check("SET k x", queued);
  await a.check("INCR k", queued);
  await a.check("SET l 1", queued);
  const error = "-ERR value is not an integer or out of range\r\n";
  await a.check("EXEC", `*3\r\n${ok}${error}${ok}`);
  await a.check("GET l", "$1\r\n1\r\n");
});

scenario("EXEC refuses a queue with a command that was refused", async (a) => {
  await a.check("MULTI", ok);
  await a.check("NONSENSE", "-ERR unknown command 'NONSENSE'\r\n");
  await a.check("SET k 1", queued);
  await a.check("EXEC", "-EXECABORT Transaction discarded because of previous errors.\r\n");
  await a.check("GET k", "$-1\r\n");
  await a.check("EXEC", "-ERR EXEC without MULTI\r\n");
  await a.check("DISCARD", "-ERR DISCARD without MULTI\r\n");
});

scenario("WATCH makes EXEC do nothing when the key changed", async (a, b) => {
  a.ask("SET k 1", "WATCH k", "MULTI", "SET k 2");
  await a.expect(`${ok}${ok}${ok}${queued}`);
  await b.check("SET k 3", ok);
  await a.check("EXEC", "*-1\r\n");
  await a.check("GET k", "$1\r\n3\r\n");
});

scenario("WATCH ignores changes to other keys, and ends at UNWATCH", async (a, b) => {
  await a.check("WATCH k", ok);
  await b.check("SET other 3", ok);
  a.ask("MULTI", "SET k 2", "EXEC");
  await a.expect(`${ok}${queued}*1\r\n${ok}`);
  await a.check("WATCH k", ok);
  await b.check("SET k 3", ok);
  await a.check("UNWATCH", ok);
  a.ask("MULTI", "SET k 4", "EXEC");
  await a.expect(`${ok}${queued}*1\r\n${ok}`);
});

scenario("MULTI and BEGIN reject commands that are not allowed in a transaction", async (a) => {
  await a.check("BEGIN", ok);
  await a.check("BEGIN", "-TRANSACTION there is already a transaction in progress.\r\n");
  await a.check("ROLLBACK", ok);
  await a.check("ROLLBACK", "-TRANSACTION there is no transaction in progress.\r\n");
  await a.check("MULTI", ok);
  await a.check("MULTI", "-ERR MULTI calls can not be nested\r\n");
  await a.check("WATCH k", "-ERR WATCH inside MULTI is not allowed\r\n");
  await a.check("BEGIN", "-ERR BEGIN inside MULTI is not allowed\r\n");
  await a.check("DISCARD", ok);
});

const mebibyte = "x".repeat(1024 * 1024);
const tooLarge = /^-ERR Transaction must write at most 33554432 bytes: it writes \d+ or more; /;

/** The command writes ten fields of 1 MiB each. */
const largeHash = ["HSET", "new", ...Array.from("abcdefghij", (name) => [name, mebibyte]).flat()];

for (const [begin, end] of [
  ["MULTI", "EXEC"],
  ["BEGIN", "COMMIT"],
] as const) {
  scenario(`${begin}: a command that is refused for its size leaves nothing`, async (a) => {
    await a.check("HSET hash f 1", ":1\r\n");
    await a.check(begin, ok);
    const commands = [
      ["SET", "a", mebibyte.repeat(14)],
      ["SET", "b", mebibyte.repeat(14)],
      largeHash,
      ["SET", "hash", mebibyte.repeat(14)],
      ["SET", "c", "1"],
    ];
    const answers: string[] = [];
    for (const command of commands) {
      a.ask(command);
      answers.push(await a.line());
    }
    a.ask(end);
    if (begin === "MULTI") {
      assert.match(await a.line(), tooLarge);
      await a.check("DBSIZE", ":1\r\n");
      await a.check("HGET hash f", "$1\r\n1\r\n");
      return;
    }
    assert.equal(await a.line(), "+OK");
    const [first, second, third = "", fourth = "", last] = answers;
    assert.deepEqual([first, second, last], ["+OK", "+OK", "+OK"]);
    assert.match(third, tooLarge);
    assert.match(fourth, tooLarge);
    await a.check("DBSIZE", ":4\r\n");
    await a.check("HGET hash f", "$1\r\n1\r\n");
    await a.check("HSET new a 1", ":1\r\n");
  });
}

scenario("DBSIZE inside BEGIN counts what the transaction did", async (a, b) => {
  await b.check("SET before 1", ok);
  await a.check("BEGIN", ok);
  await a.check("SET x 1", ok);
  await a.check("DBSIZE", ":2\r\n");
  await a.check("FLUSHDB", ok);
  await a.check("DBSIZE", ":0\r\n");
  await a.check("SET y 1", ok);
  await a.check("COMMIT", ok);
  await b.check("DBSIZE", ":1\r\n");
});

scenario("FLUSHALL does not count as a change to a missing key", async (a, b) => {
  for (const [key, answer] of [
    ["missing", "*1\r\n+PONG\r\n"],
    ["there", "*-1\r\n"],
  ]) {
    await b.check("SET there 1", ok);
    await a.check(`WATCH ${key}`, ok);
    await b.check("FLUSHALL", ok);
    await a.check("MULTI", ok);
    await a.check("PING", "+QUEUED\r\n");
    await a.check("EXEC", answer ?? "");
  }
});

scenario("HELLO and AUTH are queued by MULTI", async (a) => {
  await a.check("MULTI", ok);
  await a.check("HELLO 2", "+QUEUED\r\n");
  await a.check("AUTH wrong", "+QUEUED\r\n");
  a.ask("EXEC");
  assert.equal(await a.line(), "*2");
});

scenario("MULTI rejects commands that wait to read durable state", async (a) => {
  await a.check("MULTI", ok);
  a.ask("EVENT.PENDING missing");
  assert.match(await a.line(), /^-ERR EVENT.PENDING inside MULTI is not allowed/);
  await a.check("EXEC", "-EXECABORT Transaction discarded because of previous errors.\r\n");
  await a.check("PING", "+PONG\r\n");
});

scenario("ZINC.I64 in BEGIN immediately rejects a value that cannot be incremented", async (a) => {
  await a.check("ZSET text abc", ok);
  await a.check("BEGIN", ok);
  a.ask("ZINC.I64 text 1");
  assert.match(await a.line(), /^-ERR Invalid stored value: expected 8-byte/);
  await a.check("ZINC.I64 n 9223372036854775807", ok);
  await a.check("ZINC.I64 n 1", "-ERR increment or decrement would overflow\r\n");
  await a.check("COMMIT", ok);
  await a.check("ZGET text", "$3\r\nabc\r\n");
  await a.check("ZGET.I64 n", ":9223372036854775807\r\n");
});

/** Starts a transaction that reads and writes a key. */
async function change(client: RespConnection, key: string): Promise<void> {
  await client.check("BEGIN", ok);
  client.ask(`GET ${key}`);
  await client.line();
  await client.check(`APPEND ${key} x`, ":1\r\n");
}

scenario("BEGIN right after NOT_COMMITTED sees the conflicting write", async (a, b, { log }) => {
  await change(a, "k");
  await change(b, "k");
  log.hold();
  a.ask("COMMIT");
  b.ask("COMMIT");
  assert.match(await b.line(), /^-NOT_COMMITTED /);
  await b.check("BEGIN", ok);
  await b.check("GET k", "$1\r\nx\r\n");
  await b.check("SET k 2", ok);
  b.ask("COMMIT");
  log.release();
  await a.expect(ok);
  await b.expect(ok);
  await a.check("GET k", "$1\r\n2\r\n");
});

scenario("GET right after NOT_COMMITTED sees the conflicting write", async (a, b, { log }) => {
  await change(a, "k");
  await change(b, "k");
  log.hold();
  a.ask("COMMIT");
  b.ask("COMMIT");
  assert.match(await b.line(), /^-NOT_COMMITTED /);
  b.ask("GET k");
  log.release();
  await b.expect("$1\r\nx\r\n");
});

scenario("WATCH right after an aborted EXEC sees the conflicting write", async (a, b, { log }) => {
  a.ask("WATCH k", "MULTI", "SET k 1");
  await a.expect(`${ok}${ok}${queued}`);
  log.hold();
  b.ask("SET k 2");
  a.ask("EXEC", "WATCH k", "GET k", "MULTI", "SET k 3", "EXEC");
  log.release();
  await b.expect(ok);
  await a.expect(`*-1\r\n${ok}$1\r\n2\r\n${ok}${queued}*1\r\n${ok}`);
});

scenario(
  "WATCH of a hash notices a changed field; an idle one costs no transaction",
  async (a, b, { engine }) => {
    await a.check("HSET h f 1", ":1\r\n");
    await a.check("WATCH h k k", ok);
    assert.equal((await engine.stats()).transactionsOpen, 0);
    a.ask("CLIENT INFO");
    assert.match(await a.match(/\n\r\n$/), / multi=-1 .* watch=2 .* tx-age=-1/);
    await b.check("HSET h f 2", ":0\r\n");
    a.ask("MULTI", "PING", "EXEC");
    await a.expect(`${ok}${queued}*-1\r\n`);
  },
);

scenario("a conflict names key, field and namespace as they were typed", async (a, b) => {
  for (const client of [a, b]) client.ask("NAMESPACE CREATE shop", "NAMESPACE USE shop");
  await a.lines(2);
  await b.lines(2);
  await a.check("HSET order:1 state new", ":1\r\n");
  await a.check("BEGIN", ok);
  await a.check("HGET order:1 state", "$3\r\nnew\r\n");
  await a.check("SET other 1", ok);
  await b.check("HSET order:1 state paid", ":0\r\n");
  a.ask("COMMIT");
  const text = await a.line();
  assert.match(text, /another transaction: field state of key order:1 in namespace shop$/);
});

const blind: readonly (readonly [first: string, second: string, left: string])[] = [
  ["SET k 1", "SET k 2", "GET k"],
  ["SET k 1 EX 100", "SET k 2", "TTL k"],
  ["HSET k f 1", "SET k 2", "GET k"],
  ["MSET k 1 l 1", "MSET l 2 k 2", "MGET k l"],
  ["HSET h f 1", "HSET h f 2", "HGETALL h"],
  ["HSET h g 1", "HSET h i 2", "HLEN h"],
  ["SET old 1", "DEL old", "EXISTS old"],
];

for (const [first, second, left] of blind) {
  scenario(`${first} does not conflict with ${second}`, async (a, b) => {
    const answers = (...commands: string[]): Promise<string> => {
      a.ask(...commands, "ECHO end");
      return a.match(/end\r\n$/);
    };
    const start = ["FLUSHALL", "HSET h f 0", "SET old 0"];
    await answers(...start, first, second);
    const oneAfterAnother = await answers(left, "DBSIZE");
    await answers(...start);
    for (const client of [a, b]) await client.check("BEGIN", ok);
    await answers(first);
    b.ask(second);
    await b.line();
    await a.check("COMMIT", ok);
    await b.check("COMMIT", ok);
    assert.equal(await answers(left, "DBSIZE"), oneAfterAnother);
  });
}

const clock = new SimulatedClock();
scenario(
  "a transaction that is idle for 60 s is rolled back, and the next BEGIN starts anew",
  async (a) => {
    const gone = /^-TRANSACTION Transaction was rolled back after 60 s without a command/;
    await a.check("BEGIN", ok);
    await a.check("SET k 1", ok);
    await clock.advance(60_000);
    a.ask("SET k 2", "GET k", "COMMIT");
    for (const text of await a.lines(3)) assert.match(text, gone);
    await a.check("GET k", "$-1\r\n");
    await a.check("BEGIN", ok);
    await clock.advance(60_000);
    await a.check("BEGIN", ok);
    await a.check("SET k 3", ok);
    await a.check("COMMIT", ok);
    await a.check("GET k", "$1\r\n3\r\n");
  },
  clock,
);

// With a real clock, the lock would expire after one idle second.
scenario(
  "BEGIN EXCLUSIVE blocks the writes of other clients",
  async (a, b) => {
    await a.check("BEGIN nonsense", "-ERR syntax error\r\n");
    await a.check("BEGIN EXCLUSIVE", ok);
    await a.check("GET k", "$-1\r\n");
    b.ask("APPEND k 2");
    await a.check("SET k 1", ok);
    await a.check("COMMIT", ok);
    await b.expect(":2\r\n");
    await a.check("GET k", "$2\r\n12\r\n");
  },
  new SimulatedClock(),
);

scenario("COMMIT TOKEN later reports the outcome of a commit to any client", async (a, b) => {
  a.ask("BEGIN", "SET k 1", "COMMIT TOKEN t RETURNING committed-version");
  await a.expect(`${ok}${ok}`);
  const version = await a.line();
  assert.match(version, /^:\d+$/);
  await b.check("COMMIT TOKEN t", ok);
  await b.check("COMMIT RETURNING committed-version TOKEN t", `${version}\r\n`);
  a.ask("BEGIN", "SET k 2", "COMMIT TOKEN t", "GET k");
  await a.expect(
    `${ok}${ok}-DUPLICATE Transaction with this token was already committed; this attempt ` +
      "changed nothing\r\n$1\r\n1\r\n",
  );
});

scenario("a token that was reported as not committed can never commit", async (a, b) => {
  const undone =
    "-NOT_COMMITTED Transaction with this token was not applied, and never will be\r\n";
  a.ask("BEGIN", "SET k 1");
  await a.expect(`${ok}${ok}`);
  await b.check("COMMIT TOKEN t", undone);
  a.ask("COMMIT TOKEN t", "GET k", "BEGIN", "COMMIT TOKEN t");
  assert.match(await a.line(), /^-NOT_COMMITTED Transaction was aborted/);
  // A transaction that wrote nothing needs no token.
  await a.expect(`$-1\r\n${ok}${ok}`);
  await b.check("COMMIT TOKEN t", undone);
});

scenario("COMMIT TOKEN inside MULTI is the token of EXEC", async (a, b) => {
  a.ask("MULTI", "SET k 1", "COMMIT TOKEN t", "EXEC");
  await a.expect(`${ok}${queued}${queued}*2\r\n${ok}${ok}`);
  await b.check("COMMIT TOKEN t", ok);
  a.ask("MULTI", "SET k 2", "COMMIT TOKEN t", "EXEC", "GET k");
  await a.expect(`${ok}${queued}${queued}`);
  assert.match(await a.line(), /^-DUPLICATE Transaction with this token was already committed/);
  await a.expect("$1\r\n1\r\n");
  a.ask("MULTI", "COMMIT", "EXEC");
  await a.expect(`${ok}-ERR COMMIT inside MULTI is not allowed\r\n`);
  assert.match(await a.line(), /^-EXECABORT/);
});

scenario("COMMIT rejects an invalid token, and the transaction stays open", async (a) => {
  await a.check("BEGIN", ok);
  await a.check("SET k 1", ok);
  for (const words of ["TOKEN", "TOKEN a TOKEN b", "RETURNING nothing", "NONSENSE a"]) {
    await a.check(`COMMIT ${words}`, "-ERR syntax error\r\n");
  }
  a.ask(`COMMIT TOKEN ${"x".repeat(65)}`);
  assert.match(await a.line(), /^-ERR Token of a transaction must have 1 to 64 bytes: it has 65/);
  await a.check("COMMIT TOKEN t", ok);
  await a.check("GET k", "$1\r\n1\r\n");
});

scenario("CLIENT PAUSE WRITE holds an EXEC that writes, and no other", async (a, b) => {
  b.ask("MULTI", "SET k 1");
  await b.expect(`${ok}${queued}`);
  await a.check("MULTI", ok);
  await a.check("CLIENT PAUSE 100000 WRITE", queued);
  await a.check("EXEC", `*1\r\n${ok}`);
  b.ask("EXEC");
  a.ask("MULTI", "GET k", "EXEC");
  await a.expect(`${ok}${queued}*1\r\n$-1\r\n`);
  await a.check("CLIENT UNPAUSE", ok);
  await b.expect(`*1\r\n${ok}`);
});

scenario("an EXEC that fails as a whole restores the client's namespace", async (a) => {
  await a.check("NAMESPACE CREATE shop", ok);
  await a.check("MULTI", ok);
  for (const command of ["NAMESPACE USE shop", "EVENT.ACK none"]) await a.check(command, queued);
  a.ask("EXEC");
  await a.match(/^-NOSUCHDELIVERY .*\r\n$/);
  await a.check("NAMESPACE CURRENT", "$6\r\nglobal\r\n");
});

scenario(
  "a script waits for a transaction that its undeclared key has aborted four times",
  async (a, b, database) => {
    const script = "EVAL return(redis.call(ARGV[1],ARGV[2])) 0 INCR n";
    const other = await database.connect();
    for (let attempt = 1; attempt <= 4; attempt++) {
      await a.check("BEGIN", ok);
      await a.check("INCR n", `:${attempt}\r\n`);
      await b.check(script, `:${attempt}\r\n`);
      a.ask("COMMIT");
      await a.match(/^-NOT_COMMITTED.*\r\n/);
    }
    await a.check("BEGIN", ok);
    b.ask(script);
    await a.check("INCR n", ":5\r\n");
    await other.check("SET cold 1", ok);
    await a.check("COMMIT", ok);
    await b.expect(":6\r\n");
  },
);

test("WATCH of many keys runs in slices, and watches each of them", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const [a, b] = [await database.connect(), await database.connect()];
  const keys = Array.from({ length: WATCHED_KEYS_PER_SLICE + 1 }, (_, n) => `k${n}`);
  const slices = t.mock.method(SessionWatchedKeys.prototype, "add").mock;
  for (const changed of [keys[0], keys.at(-1), "other"]) {
    await a.check(`WATCH ${keys.join(" ")}`, ok);
    await b.check(`SET ${changed} 1`, ok);
    await a.check("MULTI", ok);
    await a.check("EXEC", changed === "other" ? "*0\r\n" : "*-1\r\n");
  }
  assert.equal(slices.callCount(), 6);
});
