import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { Redis } from "ioredis";
import { createClient } from "redis";
import { respDatabase } from "../../test/support/resp-database.ts";
import { RealClock } from "../ports/real-clock.ts";
import {
  isClientActive,
  isErrorReply,
  wrapClientForTransaction,
  RedisConnection,
} from "./redis-connection.ts";
import type { RedisClient } from "./redis-connection.ts";

type ClientName = "ioredis" | "node-redis";

/** Creates a client that is not connected, which is still usable as a template. */
function clientTo(name: ClientName, port: number): RedisClient {
  if (name === "ioredis") return new Redis({ port, lazyConnect: true });
  return createClient({ url: `redis://127.0.0.1:${port}` });
}

async function connectionTo(t: TestContext, name: ClientName): Promise<RedisConnection> {
  const database = await respDatabase();
  const connection = await RedisConnection.open(clientTo(name, database.port), new RealClock());
  t.after(async () => {
    connection.close();
    await database.close();
  });
  return connection;
}

for (const name of ["ioredis", "node-redis"] as const) {
  test(`RedisConnection.ask() rejects with errors of the server: ${name}`, async (t) => {
    const connection = await connectionTo(t, name);
    assert.equal(await connection.ask("BEGIN"), "OK");
    await assert.rejects(connection.ask("NONSENSE"), isErrorReply);
    assert.equal(connection.isLost, false);
    assert.equal(await connection.ask("ROLLBACK"), "OK");
  });

  test(`a lost RedisConnection does not reconnect: ${name}`, async (t) => {
    const connection = await connectionTo(t, name);
    await connection.ask("BEGIN");
    const isLoss = (error: unknown): boolean => !isErrorReply(error);
    const late = connection.ask("QUIT").then(() => connection.ask("SET", "k", "1"));
    await assert.rejects(late, isLoss);
    assert.equal(connection.isLost, true);
    await assert.rejects(connection.ask("SET", "k", "1"), isLoss);
  });

  test(`RedisConnection.open() rejects when nobody listens: ${name}`, async () => {
    const { port, close } = await respDatabase();
    await close();
    const client = clientTo(name, port);
    await assert.rejects(RedisConnection.open(client, new RealClock()));
    assert.equal(isClientActive(client), false);
  });
}

test("wrapClientForTransaction() returns a client that throws on every call after end()", async (t) => {
  const { client } = await connectionTo(t, "ioredis");
  const { lent, end } = wrapClientForTransaction(client as Redis);
  const { set } = lent;
  assert.equal(await lent.set("k", "1"), "OK");
  assert.deepEqual(await lent.pipeline().get("k").exec(), [[null, "1"]]);
  end();
  assert.throws(() => lent.get("k"), /await get\(\) inside the transaction function/);
  assert.throws(() => set("k", "2"), /has ended/);
});

const errors: readonly (readonly [message: string, isReply: boolean])[] = [
  ["ERR syntax error", true],
  ["NOT_COMMITTED Transaction not committed", true],
  ["Connection is closed.", false],
  ["Command timed out", false],
  ["Socket closed unexpectedly", false],
];

for (const [message, expected] of errors) {
  test(`isReply() of "${message}"`, () => assert.equal(isErrorReply(new Error(message)), expected));
}
