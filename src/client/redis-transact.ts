/**
 * Implements transact(), which runs transactions over RESP through the application's existing Redis
 * client. The retry loop is in run-transaction.ts.
 */
import { CronosError } from "../base/errors.ts";
import { RealClock } from "../ports/real-clock.ts";
import { checkRedisTransactArguments } from "../engine/library/transact-arguments.ts";
import type { RedisAddress, RedisClient } from "./redis-connection.ts";
import { RedisConnectionPool } from "./redis-connection-pool.ts";
import { runTransaction } from "../engine/library/run-transaction.ts";
import type { RedisTransactOptions } from "../engine/library/run-transaction.ts";

const clock = new RealClock();
const connectionsOf = new WeakMap<RedisClient, RedisConnectionPool<RedisClient>>();

/**
 * Runs a function as one transaction on a CronosDB server, through an ioredis or node-redis
 * client. Its writes are applied exactly once, or not at all.
 *
 * The function gets a client of the same type with its own connection, and must await every call on
 * that client. It runs again if another client has changed data that it read, or if the connection
 * is lost. An error that it throws rolls the transaction back, and is rethrown.
 *
 * ```ts
 * const left = await transact(redis, async (tx) => {
 *   const credit = await tx.decrby("credit:ann", 30);
 *   if (credit < 0) throw new Error("Insufficient credit");
 *   await tx.incrby("credit:bob", 30);
 *   return credit;
 * });
 * ```
 *
 * @param client Provides the server's address. It need not be connected, but connections are reused
 * between transactions only while it is, and are closed with it.
 * @param run The transaction function. It starts in the namespace `global`, in the client's
 * numbered database. For node-redis, that is the one in its options or URL.
 * @returns The function's result, once the transaction is durable.
 * @throws The function's error; the server's last NOT_COMMITTED, or the client's last error,
 * after the last attempt; a CronosError UNAVAILABLE with the `token` in its details when the
 * connection was lost during COMMIT and the outcome is still unknown.
 */
export function transact<Client extends RedisClient, Result>(
  client: Client,
  run: (tx: Client) => Promise<Result>,
  options: RedisTransactOptions = {},
): Promise<Result> {
  return connectionsOf.get(client)?.slots.refuseNested() ?? transactOn(client, run, options);
}

async function transactOn<Client extends RedisClient, Result>(
  client: Client,
  run: (tx: Client) => Promise<Result>,
  options: RedisTransactOptions,
): Promise<Result> {
  checkRedisTransactArguments(run, options);
  const addresses = (options.addresses ?? []).map(redisAddress);
  const connections = connectionsFor(client);
  const call = (tx: Client): Promise<Result> => {
    // Register `tx` with the same pool, so that a nested transact(tx, …) is detected and rejected.
    connectionsOf.set(tx, connections as unknown as RedisConnectionPool<RedisClient>);
    return connections.slots.call(() => run(tx));
  };
  return connections.use((provider) => runTransaction(provider, call, options), addresses);
}

function connectionsFor<Client extends RedisClient>(client: Client): RedisConnectionPool<Client> {
  const known = connectionsOf.get(client) as RedisConnectionPool<Client> | undefined;
  if (known !== undefined) return known;
  const made = new RedisConnectionPool(client, clock);
  connectionsOf.set(client, made as unknown as RedisConnectionPool<RedisClient>);
  return made;
}

function redisAddress(address: string): RedisAddress {
  const [, host, port] = /^\[?([^\s/]+?)\]?:(\d{1,5})$/.exec(address) ?? [];
  if (host !== undefined && port !== undefined) return { host, port: Number(port) };
  const text = `Address must be "host:port" of the server's Redis protocol: got ${address}`;
  throw new CronosError("INVALID_ARGUMENT", text, { details: { address } });
}
