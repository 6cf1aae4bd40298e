/**
 * The connection pool behind transact() for one Redis client. Each transaction has its own
 * connection.
 *
 * Idle connections are closed with the client, so that they do not keep the process alive. None are
 * kept while the client is not connected.
 *
 * With several addresses, new connections go to the server that worked last, and after a failure to
 * the next server.
 */
import type { Clock } from "../ports/clock.ts";
import { TransactionLimiter } from "../engine/library/transaction-limiter.ts";
import { isClientActive, RedisConnection } from "./redis-connection.ts";
import type { RedisAddress, RedisClient } from "./redis-connection.ts";
import type { ConnectionProvider } from "../engine/library/run-transaction.ts";

/** The maximum number of concurrent transactions per client. Further transactions wait. */
export const CONCURRENT_TRANSACTIONS_MAX = 16;

export class RedisConnectionPool<Client extends RedisClient> {
  readonly #client: Client;
  readonly #clock: Clock;
  readonly #idle: RedisConnection<Client>[] = [];
  readonly slots = new TransactionLimiter(CONCURRENT_TRANSACTIONS_MAX);
  /**
   * The number of failovers so far. Modulo the number of addresses, it selects the current address.
   */
  #failovers = 0;
  readonly #failoversAtOpen = new WeakMap<RedisConnection<Client>, number>();

  constructor(client: Client, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
    client.on("end", () => this.#closeIdle());
  }

  /**
   * Runs a transaction, waiting first if CONCURRENT_TRANSACTIONS_MAX are already running. `run`
   * must not leave the transaction open. If `addresses` is empty, the client's own server is used.
   */
  use<Result>(
    run: (lane: ConnectionProvider<Client>) => Promise<Result>,
    addresses: readonly RedisAddress[] = [],
  ): Promise<Result> {
    return this.slots.use(async () => {
      let connection: RedisConnection<Client> | undefined;
      const connected = async (): Promise<RedisConnection<Client>> => {
        if (connection?.isLost === true) {
          this.#failed(this.#failoversAtOpen.get(connection));
          connection = undefined;
        }
        connection ??= this.#takeIdle() ?? (await this.#open(addresses));
        return connection;
      };
      try {
        return await run({ connected });
      } finally {
        if (connection !== undefined) this.#keep(connection);
      }
    });
  }

  async #open(addresses: readonly RedisAddress[]): Promise<RedisConnection<Client>> {
    const failoverCount = this.#failovers;
    const address = addresses[failoverCount % addresses.length];
    try {
      const connection = await RedisConnection.open(this.#client, this.#clock, address);
      this.#failoversAtOpen.set(connection, failoverCount);
      return connection;
    } catch (error) {
      this.#failed(failoverCount);
      throw error;
    }
  }

  /** Advances to the next address, unless another transaction has already done so. */
  #failed(failoverCount: number | undefined): void {
    if (failoverCount === this.#failovers) this.#failovers++;
  }

  #takeIdle(): RedisConnection<Client> | undefined {
    let idle = this.#idle.pop();
    while (idle?.isLost === true) idle = this.#idle.pop();
    return idle;
  }

  #keep(connection: RedisConnection<Client>): void {
    if (!connection.isLost && isClientActive(this.#client)) this.#idle.push(connection);
    else connection.close();
  }

  #closeIdle(): void {
    for (const connection of this.#idle.splice(0)) connection.close();
  }
}
