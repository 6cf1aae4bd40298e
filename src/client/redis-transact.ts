/**
 * transact(): transactions over RESP, with the program's existing Redis client. The retries are in
 * run-transaction.ts.
 */
import { CronosError } from "../base/errors.ts";
import { RealClock } from "../ports/real-clock.ts";
import { checkRedisTransact } from "./client-arguments.ts";
import type { RedisAddress, RedisClient } from "./redis-connection.ts";
import { RedisConnections } from "./redis-connections.ts";
import { runTransaction } from "./run-transaction.ts";
import type { RedisTransactOptions } from "./run-transaction.ts";

const clock = new RealClock();
const connectionsOf = new WeakMap<RedisClient, RedisConnections<RedisClient>>();

/**
 * Runs a function as one transaction on a CronosDB server, through a client of ioredis or
 * node-redis. Its writes are applied exactly once, or not at all.
 *
 * The function gets a client of the same type with its own connection, and must await every call of
 * it. It may run several times: when another client has changed something that it read, and when
 * the connection is lost. An error that it throws rolls the transaction back, and is rethrown.
 *
 * ```ts
 * const left = await transact(redis, async (tx) => {
 *   const credit = await tx.decrby("credit:ann", 30);
 *   if (credit < 0) throw new Error("Ann has not enough");
 *   await tx.incrby("credit:bob", 30);
 *   return credit;
 * });
 * ```
 *
 * @param client Has the server's address. It need not be connected, but connections are kept for
 * the next transactions only while it is; they are closed with it.
 * @param run The function. It begins in the namespace `global`.
 * @returns What the function returned, once everything is durable.
 * @throws What the function threw; the server's last NOT_COMMITTED, or the client's last error,
 * when the tries are used up; a CronosError UNAVAILABLE with the `token` in its details when the
 * connection was lost during COMMIT and the outcome is still unknown.
 */
export function transact<Client extends RedisClient, Result>(
  client: Client,
  run: (tx: Client) => Promise<Result>,
  options: RedisTransactOptions = {},
): Promise<Result> {
  return connectionsOf.get(client)?.places.refuseNested() ?? transactOn(client, run, options);
}

async function transactOn<Client extends RedisClient, Result>(
  client: Client,
  run: (tx: Client) => Promise<Result>,
  options: RedisTransactOptions,
): Promise<Result> {
  checkRedisTransact(run, options);
  const addresses = (options.addresses ?? []).map(redisAddress);
  const connections = connectionsFor(client);
  const call = (tx: Client): Promise<Result> => {
    // It is the same client: nested transactions are an error.
    connectionsOf.set(tx, connections as unknown as RedisConnections<RedisClient>);
    return connections.places.call(() => run(tx));
  };
  return connections.use((lane) => runTransaction(lane, call, options), addresses);
}

function connectionsFor<Client extends RedisClient>(client: Client): RedisConnections<Client> {
  const known = connectionsOf.get(client) as RedisConnections<Client> | undefined;
  if (known !== undefined) return known;
  const made = new RedisConnections(client, clock);
  connectionsOf.set(client, made as unknown as RedisConnections<RedisClient>);
  return made;
}

function redisAddress(address: string): RedisAddress {
  const [, host, port] = /^\[?([^\s/]+?)\]?:(\d{1,5})$/.exec(address) ?? [];
  if (host !== undefined && port !== undefined) return { host, port: Number(port) };
  const text = `Address must be "host:port" of the server's Redis protocol: got ${address}`;
  throw new CronosError("INVALID_ARGUMENT", text, { details: { address } });
}
