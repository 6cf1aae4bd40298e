/**
 * The connections that the transactions of one client use, one each, kept for the next ones.
 *
 * They are closed when the client is, so that they do not keep the process alive. While it is not
 * connected, none are kept.
 *
 * With several addresses they go to the server that worked last, and after a failure to the next.
 */
import type { Clock } from "../ports/clock.ts";
import { TransactionSlots } from "../engine/library/transaction-slots.ts";
import { isInUse, RedisConnection } from "./redis-connection.ts";
import type { RedisAddress, RedisClient } from "./redis-connection.ts";
import type { Lane } from "../engine/library/run-transaction.ts";

/** Most transactions of one client at a time; further ones wait. */
export const TRANSACTIONS_MAX = 16;

export class RedisConnections<Client extends RedisClient> {
  readonly #client: Client;
  readonly #clock: Clock;
  readonly #idle: RedisConnection<Client>[] = [];
  readonly places = new TransactionSlots(TRANSACTIONS_MAX);
  /** Which of several addresses is used; it only grows. */
  #turn = 0;
  readonly #turnOf = new WeakMap<RedisConnection<Client>, number>();

  constructor(client: Client, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
    client.on("end", () => this.#closeIdle());
  }

  /**
   * Runs a transaction when there is a place for it. It must leave nothing open. Without addresses
   * it goes to the client's server.
   */
  use<Result>(
    run: (lane: Lane<Client>) => Promise<Result>,
    addresses: readonly RedisAddress[] = [],
  ): Promise<Result> {
    return this.places.use(async () => {
      let connection: RedisConnection<Client> | undefined;
      const connected = async (): Promise<RedisConnection<Client>> => {
        if (connection?.isLost === true) {
          this.#failed(this.#turnOf.get(connection));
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
    const turn = this.#turn;
    const address = addresses[turn % addresses.length];
    try {
      const connection = await RedisConnection.open(this.#client, this.#clock, address);
      this.#turnOf.set(connection, turn);
      return connection;
    } catch (error) {
      this.#failed(turn);
      throw error;
    }
  }

  /** The next address is used, unless another transaction has seen to that. */
  #failed(turn: number | undefined): void {
    if (turn === this.#turn) this.#turn++;
  }

  #takeIdle(): RedisConnection<Client> | undefined {
    let idle = this.#idle.pop();
    while (idle?.isLost === true) idle = this.#idle.pop();
    return idle;
  }

  #keep(connection: RedisConnection<Client>): void {
    if (!connection.isLost && isInUse(this.#client)) this.#idle.push(connection);
    else connection.close();
  }

  #closeIdle(): void {
    for (const connection of this.#idle.splice(0)) connection.close();
  }
}
