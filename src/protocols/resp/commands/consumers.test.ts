import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { respDatabase } from "../../../../test/support/resp-database.ts";
import type { RespConnection } from "../../../../test/support/resp-connection.ts";
import { CronosError } from "../../../base/errors.ts";

/** The number of lines of a pushed event that has a one-line payload and no tags. */
const eventLines = 28;

interface Push {
  readonly id: string;
  readonly delivery: string;
  readonly attempt: number;
}

/** Reads the next pushed event. */
async function pushOf(client: RespConnection): Promise<Push> {
  assert.equal(await client.line(), "*5");
  const [, kind, , , , delivery = "", attempt = ""] = await client.lines(7);
  assert.equal(kind, "event");
  const event = await client.lines(eventLines);
  return { id: event[event.indexOf("id") + 2] ?? "", delivery, attempt: Number(attempt.slice(1)) };
}

async function serve(t: TestContext) {
  const database = await respDatabase();
  t.after(() => database.close());
  const client = await database.connect();
  /** Uses a separate connection, so that replies are not interleaved with the pushes. */
  const other = await database.connect();
  const publish = async (...ids: readonly string[]): Promise<void> => {
    const publisher = await database.connect();
    for (const id of ids) {
      publisher.ask(`EVENT.PUBLISH t ${id} AT 1 x`);
      await publisher.lines(13);
    }
  };
  return { database, client, other, publish };
}

test("EVENT.SUBSCRIBE pushes due events until they are acknowledged", async () => {
  const database = await respDatabase();
  const client = await database.connect();
  try {
    client.ask("EVENT.SUBSCRIBE t GROUP g NAME me");
    assert.deepEqual(await client.lines(2), ["$2", "me"]);
    const publisher = await database.connect();
    publisher.ask("EVENT.PUBLISH t a AT 1 hello");
    assert.equal(await client.line(), "*5");
    const [, kind, , name, , delivery, attempt] = await client.lines(7);
    assert.deepEqual([kind, name, attempt], ["event", "me", ":1"]);
    await client.lines(28);
    await client.check(`EVENT.ACK ${delivery} nobody`, ":1\r\n");
    await client.check(`EVENT.NACK ${delivery}`, ":0\r\n");
    await client.check("EVENT.UNSUBSCRIBE me", ":1\r\n");
    await client.check("EVENT.UNSUBSCRIBE me", ":0\r\n");
    client.ask("EVENT.REPLAY t");
    assert.equal(await client.line(), "*1");
  } finally {
    await database.close();
  }
});

test("EVENT.NACK: DELAY and ms are the last two words, all others are the error", async (t) => {
  const { database, client, other, publish } = await serve(t);
  await database.engine.events.configureTopic("t", { partitions: 1, maxAttempts: 1 });
  const settled: unknown[] = [];
  const { encoded } = database.engine;
  const settle = encoded.settleEncoded.bind(encoded);
  encoded.settleEncoded = (id, outcome) => {
    settled.push(outcome);
    return settle(id, outcome);
  };
  const cases: readonly (readonly [words: readonly string[], outcome: object])[] = [
    [[], { error: "" }],
    [["no money"], { error: "no money" }],
    [["DELAY"], { error: "DELAY" }],
    [["DELAY", "5"], { error: "", delayMs: 5 }],
    [["delay", "0"], { error: "", delayMs: 0 }],
    [["DELAY", "DELAY", "5"], { error: "DELAY", delayMs: 5 }],
    [["", "DELAY", "5"], { error: "", delayMs: 5 }],
    [["no", "money", "DELAY", "5"], { error: "no money", delayMs: 5 }],
    [["DELAY", "5", "x"], { error: "DELAY 5 x" }],
    [["no", "STACK", "at f", "DELAY", "5"], { error: "no", stack: "at f", delayMs: 5 }],
    [["STACK", "overflow"], { error: "STACK overflow" }],
    [["a", "stack", "overflow"], { error: "a stack overflow" }],
  ];
  client.ask("EVENT.SUBSCRIBE t GROUP g NAME me");
  await client.lines(2);
  await publish(...cases.map((_, k) => `e${k}`));
  for (const [words, outcome] of cases) {
    const { delivery } = await pushOf(client);
    await other.check(["EVENT.NACK", delivery, ...words], ":1\r\n");
    // Only a repeated NACK goes through settleEncoded(), where the test can observe its delay.
    await other.check(["EVENT.NACK", delivery, ...words], ":0\r\n");
    assert.deepEqual(settled.pop(), { ok: false, isFinal: false, ...outcome });
  }
  const { items } = await database.engine.events.listDeadLetters({ topic: "t" });
  const errors = cases.map(([, outcome]) => Reflect.get(outcome, "error"));
  assert.deepEqual(
    items.map(({ lastError }) => lastError),
    errors,
  );
  const notInteger = "-ERR value is not an integer or out of range\r\n";
  await other.check("EVENT.NACK d DELAY soon", notInteger);
  other.ask("EVENT.NACK d DELAY -1");
  assert.match(await other.line(), /^-ERR Delay must be a whole number of ms from 0 .* got -1$/);
});

test("EVENT.POSTPONE, EVENT.EXTEND and EVENT.NACK with DELAY", async (t) => {
  const { client, other, publish } = await serve(t);
  client.ask("EVENT.SUBSCRIBE t GROUP g NAME me");
  await client.lines(2);
  await publish("a");
  const first = await pushOf(client);
  await other.check(`EVENT.EXTEND ${first.delivery}`, ":30000\r\n");
  await other.check(`EVENT.EXTEND ${first.delivery} 5000`, ":5000\r\n");
  await other.check(`EVENT.POSTPONE ${first.delivery} 1`, ":1\r\n");
  const second = await pushOf(client);
  assert.equal(second.attempt, 1);
  // The first delivery id stays valid until the event is redelivered.
  await other.check(`EVENT.POSTPONE ${first.delivery} 1`, ":0\r\n");
  await other.check(`EVENT.EXTEND ${first.delivery} 5000`, ":0\r\n");
  await other.check(`EVENT.NACK ${second.delivery} busy DELAY 1`, ":1\r\n");
  const third = await pushOf(client);
  assert.equal(third.attempt, 2);
  await other.check(`EVENT.ACK ${third.delivery}`, ":1\r\n");
  await other.check("EVENT.EXTEND nothing", ":0\r\n");
});

test("a server error is reported, not mistaken for an unknown delivery", async (t) => {
  const { client, database } = await serve(t);
  const { encoded } = database.engine;
  encoded.settleEncoded = async () => {
    throw new CronosError("DISK_FULL", "Disk is full");
  };
  for (const command of ["EVENT.ACK a b", "EVENT.NACK a", "EVENT.POSTPONE a 1"]) {
    await client.check(command, "-MISCONF Disk is full\r\n");
  }
});

test("a consumer that sets HANDLERS is notified of revoked deliveries", async (t) => {
  const { client, other, publish } = await serve(t);
  client.ask("EVENT.SUBSCRIBE t GROUP g NAME me HANDLERS 2");
  await client.lines(2);
  await publish("a");
  const { delivery } = await pushOf(client);
  await other.check("EVENT.CANCEL t a", ":1\r\n");
  assert.equal(await client.line(), "*4");
  const words = (await client.lines(8)).filter((_, k) => k % 2 === 1);
  assert.deepEqual(words, ["event.revoked", "me", delivery, "Event was cancelled or moved"]);
  await client.check("EVENT.UNSUBSCRIBE me", ":1\r\n");
  await client.check(
    "EVENT.SUBSCRIBE t HANDLERS 0",
    "-ERR Subscription handlers must be an integer from 1 to 100000: got 0\r\n",
  );
  // Other consumers would mistake such a push for the reply to a command.
  client.ask("EVENT.SUBSCRIBE t GROUP g NAME me");
  await client.lines(2);
  await publish("b");
  await pushOf(client);
  await other.check("EVENT.CANCEL t b", ":1\r\n");
  await client.check("PING", "+PONG\r\n");
});

test("a disconnect fails a consumer's deliveries, but unsubscribing keeps them", async (t) => {
  const { database, client, publish } = await serve(t);
  await database.engine.events.configureTopic("t", { partitions: 1, retryBackoffMs: 1 });
  client.ask("EVENT.SUBSCRIBE t GROUP g NAME one");
  await client.lines(2);
  await publish("a", "b");
  const kept = await pushOf(client);
  await pushOf(client);
  await client.check("EVENT.UNSUBSCRIBE one", ":1\r\n");
  const second = await database.connect();
  second.ask("EVENT.SUBSCRIBE t GROUP g NAME two");
  await second.lines(2);
  const given = await pushOf(second);
  assert.deepEqual([given.id, given.attempt], ["b", 1]);
  await client.check(`EVENT.ACK ${kept.delivery}`, ":1\r\n");
  second.close();
  client.ask("EVENT.SUBSCRIBE t GROUP g NAME three");
  await client.lines(2);
  const failed = await pushOf(client);
  assert.deepEqual([failed.id, failed.attempt], ["b", 2]);
});

/** Sets up a consumer with event `a` in progress, and a second connection to acknowledge it. */
async function working(t: TestContext) {
  const { database, client, other, publish } = await serve(t);
  await database.engine.events.configureTopic("t", { partitions: 1, retryBackoffMs: 1 });
  client.ask("EVENT.SUBSCRIBE t GROUP g NAME me");
  await client.lines(2);
  await publish("a");
  const { delivery } = await pushOf(client);
  return { database, client, other, delivery };
}

test("EVENT.ACK inside MULTI takes effect only if EXEC succeeds", async (t) => {
  const { database, other, delivery } = await working(t);
  const inFlight = () => database.engine.events.counts().eventsInFlight;
  const start = ["MULTI", "INCR done", `EVENT.ACK ${delivery}`];
  other.ask(...start, "DISCARD");
  await other.expect("+OK\r\n+QUEUED\r\n+QUEUED\r\n+OK\r\n");
  other.ask("SET k 1", "WATCH k", "SET k 2", ...start, "EXEC");
  await other.expect("+OK\r\n+OK\r\n+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*-1\r\n");
  other.ask(...start, "NONSENSE", "EXEC");
  await other.match(/-EXECABORT .*\r\n$/);
  assert.equal(inFlight(), 1);
  other.ask(...start, "EXEC");
  await other.expect("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:1\r\n");
  assert.equal(inFlight(), 0);
  other.ask(...start, "INCR done", "EXEC");
  const text = await other.match(/\n-.*\r\n$/);
  assert.match(text, /-NOSUCHDELIVERY Unknown or expired delivery id, nothing was/);
  await other.check("GET done", "$1\r\n1\r\n");
});

test("EVENT.ACK inside BEGIN takes effect only if COMMIT succeeds", async (t) => {
  const { database, client, other, delivery } = await working(t);
  const inFlight = () => database.engine.events.counts().eventsInFlight;
  const start = ["BEGIN", "GET done", "INCR done", `EVENT.ACK ${delivery}`];
  const started = "+OK\r\n$-1\r\n:1\r\n+QUEUED\r\n";
  other.ask(...start, "ROLLBACK");
  await other.expect(`${started}+OK\r\n`);
  other.ask(...start);
  await other.expect(started);
  await client.check("SET done 5", "+OK\r\n");
  await client.check("DEL done", ":1\r\n");
  other.ask("COMMIT");
  assert.match(await other.line(), /^-NOT_COMMITTED/);
  assert.equal(inFlight(), 1);
  other.ask(...start);
  await other.expect(started);
  // The delivery is checked at COMMIT.
  await client.check(`EVENT.NACK ${delivery}`, ":1\r\n");
  other.ask("COMMIT");
  assert.match(await other.line(), /^-NOSUCHDELIVERY /);
  const again = await pushOf(client);
  assert.equal(again.attempt, 2);
  other.ask("BEGIN", "INCR done", `EVENT.ACK ${again.delivery}`, "COMMIT", "GET done");
  await other.expect("+OK\r\n:1\r\n+QUEUED\r\n+OK\r\n$1\r\n1\r\n");
  assert.equal(inFlight(), 0);
});

test("EVENT.NACK and EVENT.POSTPONE are part of a transaction, EVENT.EXTEND is not", async (t) => {
  const { client, other, delivery } = await working(t);
  other.ask("MULTI", `EVENT.POSTPONE ${delivery} 1`, "EXEC");
  await other.expect("+OK\r\n+QUEUED\r\n*1\r\n:1\r\n");
  const second = await pushOf(client);
  assert.equal(second.attempt, 1);
  other.ask("BEGIN", `EVENT.EXTEND ${second.delivery} 5000`, `EVENT.NACK ${second.delivery}`);
  await other.expect("+OK\r\n:5000\r\n+QUEUED\r\n");
  await other.check("COMMIT", "+OK\r\n");
  assert.equal((await pushOf(client)).attempt, 2);
  await other.check("MULTI", "+OK\r\n");
  await other.check("EVENT.EXTEND d", "-ERR EVENT.EXTEND inside MULTI is not allowed\r\n");
});

test("a subscription with HELD keeps its deliveries over a lost connection", async (t) => {
  const { database, client, other, publish } = await serve(t);
  const subscribe = ["EVENT.SUBSCRIBE", "t", "GROUP", "g", "NAME", "me", "HANDLERS", "2", "HELD"];
  await client.check([...subscribe, ""], "$2\r\nme\r\n");
  await publish("a", "b");
  const [kept, dropped] = [await pushOf(client), await pushOf(client)];
  await client.check("QUIT", "+OK\r\n");

  const again = await database.connect();
  await again.check([...subscribe, kept.delivery], "$2\r\nme\r\n");
  const repeated = await pushOf(again);
  assert.deepEqual([repeated.id, repeated.attempt], [dropped.id, 1]);
  await other.check(`EVENT.EXTEND ${kept.delivery}`, ":30000\r\n");
  await other.check(["EVENT.SUBSCRIBE", "t", "HELD", ""], "-ERR HELD needs GROUP and NAME\r\n");
});
