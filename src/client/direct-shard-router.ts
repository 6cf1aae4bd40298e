/**
 * Sends the calls of a busy client directly to the shards that own their data. Any process can
 * forward any call, so a missing or outdated route only costs time.
 *
 *   calls ─▶ locate their data ─▶ connect to the owners ─▶ await calls in progress ─▶ switch
 *
 * Direct routing is not used if the server has one shard or is too old to support it.
 */
import { isDeepStrictEqual } from "node:util";
import type { Client } from "@grpc/grpc-js";
import { asBuffer } from "../base/as-buffer.ts";
import { SlotMap } from "../cluster/slot-map.ts";
import { SHARD_LOOKUP_TARGETS_MAX, NO_OWNING_SHARD } from "../engine/parts/shard-locations.ts";
import type { ShardLookupTarget, ShardLocations } from "../engine/parts/shard-locations.ts";
import { backoffMs } from "../ports/backoff.ts";
import { hashedKeyPattern } from "../models/documents/placement.ts";
import type { BucketShardLayout } from "../models/documents/placement.ts";
import type { Timer } from "../ports/clock.ts";
import { awaitWithTimeout } from "../ports/sleep.ts";
import { shardOfDividedBucketCall } from "./call-routing-key.ts";
import type { CallRoutingKey } from "./call-routing-key.ts";
import { multiplexingChannelOf } from "./multiplexing-channel.ts";
import { ShardConnectionPool } from "./shard-connection-pool.ts";
import type { ShardConnectionPoolDependencies } from "./shard-connection-pool.ts";
import { InFlightCallTracker } from "./in-flight-call-tracker.ts";
import { hasDirectPath } from "../protocols/grpc/messages/direct-calls.ts";
import { isCronosError } from "../base/errors.ts";

/** The minimum number of calls that justifies opening direct connections. */
export const CALLS_BEFORE_DIRECT_ROUTING = 50;
/** The refresh interval starts short, because topics and buckets may not exist yet. */
const REFRESH = { firstMs: 250, maxMs: 3_000 };
const SWITCH_MS_MAX = 1_000;

export interface DirectShardRouterDependencies extends ShardConnectionPoolDependencies {
  /** Returns the main connection, which carries all calls without a direct route. */
  readonly home: () => Client;
  locate(
    wanted: readonly ShardLookupTarget[],
    signal: AbortSignal,
  ): Promise<ShardLocations | undefined>;
}

interface RoutingTable {
  readonly slots: SlotMap;
  readonly hasAllDirectPaths: boolean;
  /** The shard of the main connection's process. */
  readonly homeShard: number;
  /** The shard that owns each topic, bucket or map, keyed by nameOf(). */
  readonly owners: ReadonlyMap<string, number | undefined>;
  /** The layout of each divided bucket, keyed by nameOf(). */
  readonly layouts: ReadonlyMap<string, BucketShardLayout | undefined>;
  /** The connections, indexed by shard number. */
  readonly clients: readonly (Client | undefined)[];
}

export class DirectShardRouter {
  /** The routable calls that are in progress. */
  readonly sent = new InFlightCallTracker();
  /**
   * Pending while the routing table is being replaced. New calls wait for it, because on another
   * connection they could overtake earlier calls.
   */
  switching: Promise<void> | undefined;
  readonly #deps: DirectShardRouterDependencies;
  readonly #connections: ShardConnectionPool;
  readonly #closing = new AbortController();
  readonly #lookupTargets = new Map<string, ShardLookupTarget>();
  #usesKeys = false;
  #table: RoutingTable | undefined;
  /** The number of calls since the last refresh. */
  #calls = 0;
  #refreshes = 0;
  /** The refresh timer. It stays set during a refresh, and is cleared when the client is idle. */
  #timer: Timer | undefined;

  constructor(deps: DirectShardRouterDependencies) {
    this.#deps = deps;
    this.#connections = new ShardConnectionPool(deps);
  }

  get hasTable(): boolean {
    return this.#table !== undefined;
  }

  /** Returns the connection to the target's shard, or undefined if none is ready. */
  clientFor(target: CallRoutingKey, rpc = "Publish"): Client | undefined {
    const shard = this.#shardFor(target, rpc);
    const client = shard === undefined ? undefined : this.#table?.clients[shard];
    if (++this.#calls >= CALLS_BEFORE_DIRECT_ROUTING || client !== undefined)
      this.#timer ??= this.#refreshAfter(0);
    return client !== undefined && multiplexingChannelOf(client).isReady ? client : undefined;
  }

  /** Stops using a failed connection. Its calls take the main connection until the next refresh. */
  failed(client: Client): void {
    const table = this.#table;
    if (table === undefined) return;
    const clients = table.clients.map((each) => (each === client ? undefined : each));
    this.#table = { ...table, clients };
  }

  close(): void {
    this.#closing.abort();
    this.#timer?.cancel();
    this.#connections.close();
  }

  #shardFor(target: CallRoutingKey, rpc: string): number | undefined {
    const shard = this.#ownerOf(target);
    const kind = typeof target === "number" ? "key" : target[0];
    // The only direct path of release 0.2.0 is Call, for keys, ordered maps and buckets.
    const isNew = rpc === "Call" ? kind === "topic" : hasDirectPath(rpc);
    if (isNew && this.#table?.hasAllDirectPaths !== true) return undefined;
    if (shard !== NO_OWNING_SHARD) return shard;
    // Any process can route publishes and bucket calls, which takes load off the meta shard.
    return isNew && kind !== "bucket" ? undefined : this.#table?.homeShard;
  }

  #ownerOf(target: CallRoutingKey): number | undefined {
    if (typeof target === "number") {
      this.#usesKeys = true;
      return this.#table?.slots.ownerOf(target);
    }
    const located: ShardLookupTarget = [target[0], target[1], target[2]];
    const name = nameOf(located);
    const args = target[3];
    if (this.#lookupTargets.size < SHARD_LOOKUP_TARGETS_MAX) this.#lookupTargets.set(name, located);
    const layout = this.#table?.layouts.get(name);
    return (
      (layout && args && shardOfDividedBucketCall(layout, asBuffer(args))) ??
      this.#table?.owners.get(name)
    );
  }

  #refreshAfter(ms: number): Timer {
    const refresh = async (): Promise<void> => {
      // Keep refreshing while calls are in flight: a call on an unresponsive connection ends when a
      // refresh finds that another process owns its shard.
      if (this.#calls === 0 && !this.#connections.areInUse) return void (this.#timer = undefined);
      this.#calls = 0;
      await this.#refresh().catch(() => {});
      if (this.#closing.signal.aborted) return;
      this.#timer = this.#refreshAfter(backoffMs(REFRESH, this.#refreshes++));
    };
    return this.#deps.clock.after(ms, () => void refresh());
  }

  async #locate() {
    const all = [...this.#lookupTargets.values()];
    // When the map of names to locate is full, clear it, so that it refills with the names in use
    // now.
    if (all.length === SHARD_LOOKUP_TARGETS_MAX) this.#lookupTargets.clear();
    const ask = async (wanted: readonly ShardLookupTarget[]) => {
      return { wanted, located: await this.#deps.locate(wanted, this.#closing.signal) };
    };
    return ask(all).catch((error: unknown) => {
      if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
      // Release 0.2.0 rejects a request with this kind.
      return ask(all.filter(([kind]) => kind !== "namespace"));
    });
  }

  async #refresh(): Promise<void> {
    const { wanted, located } = await this.#locate();
    const { processes = [], owners = [], slots: ranges = [] } = located ?? {};
    const home = this.#deps.home();
    const connections = this.#connections;
    const { token: homeToken } = multiplexingChannelOf(home);
    connections.keepOnly(new Set(processes.flatMap((each) => each?.token ?? [])));
    const slots = new SlotMap({ version: 0, ranges });
    const layouts = (located?.layouts ?? []).map((each) => {
      return each && { shards: each.shards, key: hashedKeyPattern(each.paths) };
    });
    const bucketShards = layouts.flatMap((each) => each?.shards ?? []);
    const used = [
      ...new Set([...owners, ...bucketShards, ...(this.#usesKeys ? slots.owners : [])]),
    ];
    const needed = used.flatMap((shard) => processes[shard] ?? []);
    await connections.search(
      needed.filter(({ token }) => token !== homeToken),
      processes.length,
    );
    const homeShard = processes.findIndex((each) => each !== undefined && each.token === homeToken);
    await this.#switchTo({
      slots,
      homeShard,
      hasAllDirectPaths: located?.hasAllDirectPaths === true,
      owners: new Map(wanted.map((each, at) => [nameOf(each), owners[at]])),
      layouts: new Map(wanted.map((each, at) => [nameOf(each), layouts[at]])),
      clients: processes.map((each) => {
        return each && (each.token === homeToken ? home : connections.get(each.token));
      }),
    });
  }

  async #switchTo(table: RoutingTable): Promise<void> {
    if (this.#table !== undefined && hasSameRoutes(this.#table, table)) return;
    const settled = this.sent.settled().then(() => true);
    this.switching = awaitWithTimeout(this.#deps.clock, SWITCH_MS_MAX, settled).then(
      (isSettled) => {
        if (isSettled === true) this.#table = table;
      },
    );
    // This await was registered first, so `switching` is cleared just before the calls that wait
    // for it resume. No later call can overtake them.
    await this.switching;
    this.switching = undefined;
  }
}

function nameOf([kind, namespace, name]: ShardLookupTarget): string {
  return `${kind} ${namespace} ${name}`;
}

function hasSameRoutes(old: RoutingTable, next: RoutingTable): boolean {
  if (old.hasAllDirectPaths !== next.hasAllDirectPaths || old.homeShard !== next.homeShard)
    return false;
  if (String(old.slots.ranges) !== String(next.slots.ranges)) return false;
  if (next.clients.some((client, shard) => client !== old.clients[shard])) return false;
  return [...next.owners].every(([name, shard]) => {
    const isSame = old.owners.get(name) === shard;
    return isSame && isDeepStrictEqual(old.layouts.get(name), next.layouts.get(name));
  });
}
