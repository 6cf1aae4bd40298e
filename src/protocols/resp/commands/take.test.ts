import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { waitForIdle } from "../../../../test/support/engine-fixture.ts";
import type { RespConnection } from "../../../../test/support/resp-connection.ts";
import { respDatabase } from "../../../../test/support/resp-database.ts";
import { until } from "../../../../test/support/until.ts";
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";

const nothing = "*-1\r\n";
/** The number of reply lines of an event that has a one-line payload and no tags. */
const eventLines = 28;

async function serve(t: TestContext) {
  const database = await respDatabase();
  t.after(() => database.close());
  const { engine } = database;
  await engine.events.configureTopic("t", { partitions: 1, retryBackoffMs: 1 });
  const publish = async (...ids: readonly string[]): Promise<void> => {
    await engine.events.publishBatch(
      ids.map((id) => ({ topic: "t", id, at: 1, payload: Buffer.from("x") })),
    );
  };
  /** Waits until the given number of clients are blocked. */
  const waiting = async (count: number): Promise<void> => {
    await until(() => engine.events.counts().subscriptions === count);
  };
  return { database, engine, publish, waiting };
}

/** Reads the next reply, and returns each event's id, attempt and delivery id. */
async function taken(client: RespConnection) {
  const count = Number((await client.line()).slice(1));
  const events: { id: string; attempt: number; delivery: string }[] = [];
  for (let k = 0; k < count; k++) {
    const [, , delivery = "", attempt = ""] = await client.lines(4);
    const event = await client.lines(eventLines);
    const id = event[event.indexOf("id") + 2] ?? "";
    events.push({ id, attempt: Number(attempt.slice(1)), delivery });
  }
  return events;
}

async function takes(client: RespConnection, options = "BLOCK 0") {
  client.ask(`EVENT.TAKE t GROUP g ${options}`.trim());
  return taken(client);
}

test("EVENT.TAKE replies with due events, which any connection can acknowledge", async (t) => {
  const { database, publish } = await serve(t);
  const client = await database.connect();
  const other = await database.connect();
  await client.check("EVENT.TAKE t GROUP g", nothing);
  await client.check("EVENT.TAKE t GROUP g BLOCK 20", nothing);
  client.ask("EVENT.TAKE t BLOCK 0 COUNT 2 GROUP g", "PING");
  await publish("a");
  const [first] = await taken(client);
  await client.expect("+PONG\r\n");
  assert.deepEqual([first?.id, first?.attempt], ["a", 1]);
  await other.check(`EVENT.NACK ${first?.delivery} busy DELAY 0`, ":1\r\n");
  const [second] = await takes(client);
  assert.equal(second?.attempt, 2);
  await other.check(`EVENT.EXTEND ${second?.delivery} 5000`, ":5000\r\n");
  await other.check(`EVENT.POSTPONE ${second?.delivery} 0`, ":1\r\n");
  const [third] = await takes(client);
  assert.equal(third?.attempt, 2);
  other.ask("MULTI", "INCR done", `EVENT.ACK ${third?.delivery}`, "EXEC");
  await other.expect("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:1\r\n");
});

test("EVENT.TAKE rejects invalid requests", async (t) => {
  const { database } = await serve(t);
  const client = await database.connect();
  await client.check("EVENT.TAKE t COUNT 1", "-ERR syntax error\r\n");
  await client.check("EVENT.TAKE t GROUP g COUNT", "-ERR syntax error\r\n");
  const range = "-ERR Count must be an integer from 1 to 1000: got 0\r\n";
  await client.check("EVENT.TAKE t GROUP g COUNT 0", range);
  await client.check(
    "EVENT.TAKE t GROUP g BLOCK -1",
    "-ERR BLOCK must be an integer of 0 or more\r\n",
  );
  await client.check("MULTI", "+OK\r\n");
  await client.check(
    "EVENT.TAKE t GROUP g BLOCK 0",
    "-ERR EVENT.TAKE inside MULTI is not allowed\r\n",
  );
});

test("EVENT.TAKE does not wait inside BEGIN", async (t) => {
  const { database, publish } = await serve(t);
  const client = await database.connect();
  client.ask("BEGIN", "EVENT.TAKE t GROUP g BLOCK 0");
  await client.expect(`+OK\r\n${nothing}`);
  await publish("a");
  const [event] = await takes(client, "");
  client.ask("INCR done", `EVENT.ACK ${event?.delivery}`, "COMMIT");
  await client.expect(":1\r\n+QUEUED\r\n+OK\r\n");
});

test("a client that disconnects while blocked takes nothing; afterwards it keeps its events", async (t) => {
  const { database, engine, publish, waiting } = await serve(t);
  const [first, second, third] = await Promise.all([1, 2, 3].map(() => database.connect()));
  first?.ask("EVENT.TAKE t GROUP g BLOCK 0");
  second?.ask("EVENT.TAKE t GROUP g BLOCK 0");
  await waiting(2);
  first?.close();
  second?.end();
  await waiting(0);
  await publish("a");
  const client = third as RespConnection;
  const [event] = await takes(client);
  assert.equal(event?.attempt, 1);
  client.close();
  const other = await database.connect();
  await other.check("EVENT.TAKE t GROUP g BLOCK 50", nothing);
  assert.equal(engine.events.counts().eventsInFlight, 1);
  await other.check(`EVENT.ACK ${event?.delivery}`, ":1\r\n");
});

test("events whose reply was never sent are redelivered at once, as the same attempt", async (t) => {
  const { database, engine, publish, waiting } = await serve(t);
  const client = await database.connect();
  await client.check(["SET", "big", "x".repeat(1_000_000)], "+OK\r\n");
  const connected = must(database.server.clients.all[0], "It is connected");
  client.pause();
  // Fill the socket buffers of a client that does not read.
  const { counts } = database.server.clients;
  while (connected.facts["omem"] === 0) {
    const before = counts.commands;
    client.ask("GET big");
    await until(() => counts.commands > before);
    // The reply is written at the end of the event loop tick.
    await waitForIdle();
  }
  client.ask("EVENT.TAKE t GROUP g BLOCK 0");
  await waiting(1);
  await publish("a");
  await waiting(0);
  assert.equal(engine.events.counts().eventsInFlight, 1);
  client.close();
  const [event] = await takes(await database.connect());
  assert.equal(event?.attempt, 1);
});

test("CLIENT UNBLOCK ends a wait", async (t) => {
  const { database, waiting } = await serve(t);
  const client = await database.connect();
  const other = await database.connect();
  client.ask("CLIENT ID");
  const id = (await client.line()).slice(1);
  await other.check(`CLIENT UNBLOCK ${id}`, ":0\r\n");
  for (const [how, reply] of [
    ["", nothing],
    [" TIMEOUT", nothing],
    [" ERROR", "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n"],
  ] as const) {
    client.ask("EVENT.TAKE t GROUP g BLOCK 0");
    await waiting(1);
    await other.check(`CLIENT UNBLOCK ${id}${how}`, ":1\r\n");
    await client.expect(reply);
  }
});

test("a shutdown sends an empty reply to blocked clients", async () => {
  const database = await respDatabase();
  const client = await database.connect();
  client.ask("EVENT.TAKE t GROUP g BLOCK 0");
  await until(() => database.engine.events.counts().subscriptions > 0);
  const closed = database.stop();
  await client.expect(nothing);
  await client.expectEnd();
  await closed;
  await database.close();
});

/** Takes the given number of new events, and returns their delivery ids. */
async function deliveries(served: Awaited<ReturnType<typeof serve>>, count: number) {
  await served.publish(...Array.from({ length: count }, (_, k) => `e${k}`));
  const client = await served.database.connect();
  const ids: string[] = [];
  while (ids.length < count) {
    for (const { delivery } of await takes(client, `COUNT ${count} BLOCK 0`)) ids.push(delivery);
  }
  return { client, ids };
}

for (const [command, rest, state] of [
  ["EVENT.ACK", "", "acknowledged"],
  ["EVENT.NACK", " busy DELAY 60000", "retrying"],
  ["EVENT.POSTPONE", " 60000", "retrying"],
] as const) {
  test(`100 pipelined ${command} share one sync, and are answered after it`, async (t) => {
    const served = await serve(t);
    const { client, ids } = await deliveries(served, 100);
    const { log } = served.database;
    let syncs = 0;
    log.onSync(() => syncs++);
    log.hold();
    client.ask(...ids.map((id) => `${command} ${id}${rest}`));
    await until(() => log.waiting > 0);
    await waitForIdle();
    assert.equal(client.received, "");
    log.release();
    await client.expect(":1\r\n".repeat(100));
    assert.equal(syncs, 1);
    assert.equal(await served.engine.events.eventState("t", "e99"), state);
  });
}

test("pipelined acknowledgements count each delivery once, in command order", async (t) => {
  const { client, ids } = await deliveries(await serve(t), 3);
  const [a, b, c] = ids;
  client.ask(`EVENT.ACK ${a} ${a}`, `EVENT.ACK ${a}`, `EVENT.ACK ${b} unknown`, `EVENT.ACK ${c}`);
  client.ask(`EVENT.NACK ${c}`, "EVENT.STATE t e2");
  await client.expect(":1\r\n:0\r\n:1\r\n:1\r\n:0\r\n$12\r\nacknowledged\r\n");
});

test("pipelined EVENT.ACK are errors if their record is lost", async (t) => {
  const served = await serve(t);
  const { client, ids } = await deliveries(served, 2);
  served.database.log.failNext(new CronosError("IO", "Disk is broken"));
  client.ask(...ids.map((id) => `EVENT.ACK ${id}`));
  for (const line of await client.lines(2)) assert.match(line, /^-.*Disk is broken/);
});
