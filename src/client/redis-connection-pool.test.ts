import assert from "node:assert/strict";
import { test } from "node:test";
import { Redis } from "ioredis";
import { freePort } from "../../test/support/real-server.ts";
import { respDatabase } from "../../test/support/resp-database.ts";
import { RealClock } from "../ports/real-clock.ts";
import { RedisConnectionPool } from "./redis-connection-pool.ts";

test("RedisConnectionPool keeps using an address until it fails", async (t) => {
  const servers = [await respDatabase(), await respDatabase()] as const;
  const ports = [await freePort(), servers[0].port, servers[1].port];
  const client = new Redis({ port: ports[0] ?? 0, lazyConnect: true });
  const connections = new RedisConnectionPool(client, new RealClock());
  const addresses = ports.map((port) => ({ host: "127.0.0.1", port }));
  /** Returns the port that a transaction reaches after this many addresses have failed. */
  const reached = (): Promise<readonly [port: number | undefined, failures: number]> => {
    return connections.use(async ({ connected }) => {
      for (let failures = 0; ; failures++) {
        const connection = await connected().catch(() => undefined);
        if (connection !== undefined) return [connection.lend().lent.options.port, failures];
      }
    }, addresses);
  };
  t.after(() => servers[1].close());
  assert.deepEqual(await reached(), [ports[1], 1]);
  assert.deepEqual(await reached(), [ports[1], 0]);
  await servers[0].close();
  assert.deepEqual(await reached(), [ports[2], 1]);
  assert.deepEqual(await reached(), [ports[2], 0]);
});
