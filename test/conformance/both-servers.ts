/** Connects clients to CronosDB and to redis-server, for tests that pass values between them. */
import type { TestContext } from "node:test";
import { Redis } from "ioredis";
import { startRedisServer } from "../support/redis-server.ts";
import { respDatabase } from "../support/resp-database.ts";

export async function connectToCronosAndRedis(t: TestContext) {
  const port = await startRedisServer(t);
  if (port === undefined) return undefined;
  const database = await respDatabase();
  const ours = new Redis(database.port, "127.0.0.1");
  const theirs = new Redis(port, "127.0.0.1");
  t.after(() => {
    for (const client of [ours, theirs]) client.disconnect();
    return database.close();
  });
  return { ours, theirs };
}
