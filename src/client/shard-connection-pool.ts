/**
 * Manages a client's direct connections to the processes of individual shards.
 *
 * The processes of a server share a port and receive its connections round-robin, so the client
 * connects repeatedly until it reaches the right process. This needs no extra port, and also works
 * through a proxy.
 */
import type { Client } from "@grpc/grpc-js";
import type { ShardProcessEndpoint } from "../engine/parts/shard-locations.ts";
import { backoffMs } from "../ports/backoff.ts";
import type { Clock } from "../ports/clock.ts";
import { multiplexingChannelOf } from "./multiplexing-channel.ts";

const CONNECT_MS_MAX = 1_000;
/**
 * The connection attempts per address and shard in one search. One attempt is not enough, because
 * other clients also advance the round-robin.
 */
const TRIES_PER_SHARD = 4;
/** The longest delay before searching again for a process that was not found. */
export const SHARD_DISCOVERY_RETRY_MS = 30_000;
/** The first delay is short, because a process that has just started may be too busy to respond. */
const SEARCH_BACKOFF = { firstMs: 2_000, maxMs: SHARD_DISCOVERY_RETRY_MS };
/** The grace period for calls in progress on a connection that is no longer needed. */
const RETIRE_MS = 2_000;

export interface ShardConnectionPoolDependencies {
  readonly clock: Clock;
  /** The addresses that were passed to connect(). */
  readonly addresses: readonly string[];
  readonly open: (address: string) => Client;
}

export class ShardConnectionPool {
  readonly #deps: ShardConnectionPoolDependencies;
  /** The open connections, keyed by process token. */
  readonly #clients = new Map<string, Client>();
  readonly #misses = new Map<string, { readonly count: number; readonly retryAt: number }>();
  #connecting: AbortController | undefined;
  #isClosed = false;

  constructor(deps: ShardConnectionPoolDependencies) {
    this.#deps = deps;
  }

  get areInUse(): boolean {
    return [...this.#clients.values()].some((client) => multiplexingChannelOf(client).isInUse);
  }

  get(token: string): Client | undefined {
    return this.#clients.get(token);
  }

  /**
   * Closes the connections that are broken, or whose processes own no shard any more. The calls on
   * `spared` may run to their end, because streams such as watches cannot change connections.
   */
  keepOnly(tokens: ReadonlySet<string>, spared?: Client): void {
    for (const token of this.#misses.keys()) if (!tokens.has(token)) this.#misses.delete(token);
    for (const [token, client] of this.#clients) {
      const channel = multiplexingChannelOf(client);
      if (tokens.has(token) && channel.isReady && channel.token === token) continue;
      this.#clients.delete(token);
      client.close();
      if (client !== spared) this.#deps.clock.after(RETIRE_MS, () => channel.abort());
    }
  }

  /**
   * Connects to the wanted processes, trying their nodes' addresses before the configured
   * addresses.
   */
  async search(wanted: readonly ShardProcessEndpoint[], shardCount: number): Promise<void> {
    const { clock, addresses } = this.#deps;
    const missing = new Map<string, string | undefined>();
    for (const { token, address } of wanted) {
      const isDue = (this.#misses.get(token)?.retryAt ?? -Infinity) <= clock.monotonic();
      if (isDue && !this.#clients.has(token)) missing.set(token, address);
    }
    const tryAt = async (address: string, shouldContinue: () => boolean): Promise<void> => {
      for (let left = TRIES_PER_SHARD * shardCount; left > 0 && shouldContinue(); left--) {
        if (this.#isClosed || !(await this.#connect(address, missing).catch(() => false))) return;
      }
    };
    for (const node of new Set(missing.values())) {
      if (node !== undefined) await tryAt(node, () => [...missing.values()].includes(node));
    }
    for (const address of addresses) await tryAt(address, () => missing.size > 0);
    for (const token of this.#clients.keys()) this.#misses.delete(token);
    for (const token of missing.keys()) {
      const count = this.#misses.get(token)?.count ?? 0;
      const retryAt = clock.monotonic() + backoffMs(SEARCH_BACKOFF, count);
      this.#misses.set(token, { count: count + 1, retryAt });
    }
  }

  /** Closes all connections. Calls in progress continue. */
  close(): void {
    this.#isClosed = true;
    this.#connecting?.abort();
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }

  /**
   * Connects once, and keeps the connection if it reached a process in `missing`. Returns false if
   * no shard responds at the address.
   */
  async #connect(address: string, missing: Map<string, unknown>): Promise<boolean> {
    const client = this.#deps.open(address);
    const connecting = (this.#connecting = new AbortController());
    const timeout = this.#deps.clock.after(CONNECT_MS_MAX, () => connecting.abort());
    await multiplexingChannelOf(client).identify(connecting.signal);
    timeout.cancel();
    this.#connecting = undefined;
    const { token = "" } = multiplexingChannelOf(client);
    if (!this.#isClosed && missing.delete(token)) this.#clients.set(token, client);
    else client.close();
    return token !== "";
  }
}
