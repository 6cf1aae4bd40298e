/**
 * Further connections, each to the process of one shard.
 *
 * The processes of a server share a port and get its connections in turn, so the client connects
 * until it meets the one that it wants. That needs no other port, and also works through a proxy.
 */
import type { Client } from "@grpc/grpc-js";
import type { ShardProcess } from "../engine/parts/shard-locations.ts";
import type { Clock } from "../ports/clock.ts";
import { channelOf } from "./envelope-channel.ts";

const CONNECT_MS_MAX = 1_000;
/** Connections to an address in one search, for each shard. Other clients take turns, too. */
const TRIES_PER_SHARD = 4;
/** The pause after a process was not found. */
export const SEARCH_AGAIN_MS = 30_000;
/** The time for the last calls of a connection that is not used any more. */
const RETIRE_MS = 2_000;

export interface ConnectionParts {
  readonly clock: Clock;
  /** Those that connect() was given. */
  readonly addresses: readonly string[];
  readonly open: (address: string) => Client;
}

export class OwnerConnections {
  readonly #parts: ConnectionParts;
  /** By the token of the process. */
  readonly #clients = new Map<string, Client>();
  readonly #missedAt = new Map<string, number>();
  #connecting: AbortController | undefined;
  #isClosed = false;

  constructor(parts: ConnectionParts) {
    this.#parts = parts;
  }

  get areInUse(): boolean {
    return [...this.#clients.values()].some((client) => channelOf(client).isInUse);
  }

  to(token: string): Client | undefined {
    return this.#clients.get(token);
  }

  /** Closes the connections that are broken, or whose processes own no shard any more. */
  keepOnly(tokens: ReadonlySet<string>): void {
    for (const token of this.#missedAt.keys()) if (!tokens.has(token)) this.#missedAt.delete(token);
    for (const [token, client] of this.#clients) {
      const channel = channelOf(client);
      if (tokens.has(token) && channel.isReady && channel.token === token) continue;
      this.#clients.delete(token);
      client.close();
      this.#parts.clock.after(RETIRE_MS, () => channel.abort());
    }
  }

  /** Tries the addresses of their nodes first. */
  async search(wanted: readonly ShardProcess[], shardCount: number): Promise<void> {
    const { clock, addresses } = this.#parts;
    const missing = new Map<string, string | undefined>();
    for (const { token, address } of wanted) {
      const isDue = (this.#missedAt.get(token) ?? -Infinity) + SEARCH_AGAIN_MS <= clock.monotonic();
      if (isDue && !this.#clients.has(token)) missing.set(token, address);
    }
    const tryAt = async (address: string, goesOn: () => boolean): Promise<void> => {
      for (let left = TRIES_PER_SHARD * shardCount; left > 0 && goesOn(); left--) {
        if (this.#isClosed || !(await this.#connect(address, missing).catch(() => false))) return;
      }
    };
    for (const node of new Set(missing.values())) {
      if (node !== undefined) await tryAt(node, () => [...missing.values()].includes(node));
    }
    for (const address of addresses) await tryAt(address, () => missing.size > 0);
    for (const token of missing.keys()) this.#missedAt.set(token, clock.monotonic());
  }

  /** Calls in progress go on. */
  close(): void {
    this.#isClosed = true;
    this.#connecting?.abort();
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }

  /** Keeps the connection if its process is missing. False: no shard answers at the address. */
  async #connect(address: string, missing: Map<string, unknown>): Promise<boolean> {
    const client = this.#parts.open(address);
    const connecting = (this.#connecting = new AbortController());
    const timeout = this.#parts.clock.after(CONNECT_MS_MAX, () => connecting.abort());
    await channelOf(client).identify(connecting.signal);
    timeout.cancel();
    this.#connecting = undefined;
    const { token = "" } = channelOf(client);
    if (!this.#isClosed && missing.delete(token)) this.#clients.set(token, client);
    else client.close();
    return token !== "";
  }
}
