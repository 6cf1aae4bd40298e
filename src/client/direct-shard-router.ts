/**
 * Sends the calls of a client directly to the shards that own their data. Any process can
 * forward any call, so a missing or outdated route only costs time.
 *
 *   calls ─▶ locate their data ─▶ connect to the owners ─▶ await calls in progress ─▶ switch
 *
 * On a single server, calls without a route go to the process of the meta shard, so that no call
 * depends on the process that happened to get the first connection. In a cluster they stay on that
 * connection, whose node follows the changes of leaders, and only a busy client opens more.
 *
 * Direct routing is not used if the server has one shard or is too old to support it.
 */
import type { Client } from "@grpc/grpc-js";
import { asBuffer } from "../base/as-buffer.ts";
import { META_SHARD, SlotMap } from "../cluster/slot-map.ts";
import { SHARD_LOOKUP_TARGETS_MAX, NO_OWNING_SHARD } from "../engine/parts/shard-locations.ts";
import type {
  ShardLookupTarget,
  ShardLocations,
  ShardProcessEndpoint,
} from "../engine/parts/shard-locations.ts";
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
import { RouteSwitch } from "./route-switch.ts";
import { hasDirectPath } from "../protocols/grpc/messages/direct-calls.ts";
import { isCronosError } from "../base/errors.ts";

/** The number of calls after which a client counts as busy, and locates its data at once. */
export const CALLS_BEFORE_DIRECT_ROUTING = 50;
/** The refresh interval starts short, because topics and buckets may not exist yet. */
const REFRESH = { firstMs: 250, maxMs: 3_000 };
/** A quiet client locates its data after this time, which spares short programs the connections. */
const QUIET_DELAY_MS = 1_000;
/** How long connect() waits for the connection to the meta shard, which may be down. */
const START_MS_MAX = 1_000;
const KEYS_ROUTE = "keys";

export interface DirectShardRouterDependencies extends ShardConnectionPoolDependencies {
  /** Returns the first connection. */
  readonly home: () => Client;
  locate(
    wanted: readonly ShardLookupTarget[],
    signal: AbortSignal,
    via: Client,
  ): Promise<ShardLocations | undefined>;
}

interface RoutingTable {
  readonly slots: SlotMap;
  readonly hasAllDirectPaths: boolean;
  readonly isCluster: boolean;
  readonly processes: readonly (ShardProcessEndpoint | undefined)[];
  /** The shard that routes calls without a single owner: for a busy client, that of `home`. */
  readonly homeShard: number;
  /** The shard that owns each topic, bucket or map, keyed by routeNameOf(). */
  readonly owners: ReadonlyMap<string, number | undefined>;
  /** The layout of each divided bucket, keyed by routeNameOf(). */
  readonly layouts: ReadonlyMap<string, BucketShardLayout | undefined>;
  /** The connections, indexed by shard number. */
  readonly clients: readonly (Client | undefined)[];
}

export class DirectShardRouter {
  readonly order: RouteSwitch;
  /**
   * Lets long-lived streams move to their routes after each refresh. A stream that was opened
   * during a restart is on the first connection, and would depend on its process from then on.
   */
  onRefreshed: () => void = () => {};
  readonly #deps: DirectShardRouterDependencies;
  readonly #connections: ShardConnectionPool;
  readonly #closing = new AbortController();
  readonly #lookupTargets = new Map<string, ShardLookupTarget>();
  #usesKeys = false;
  #table: RoutingTable | undefined;
  /** The number of calls since the last refresh. */
  #calls = 0;
  #callsUntilBusy = CALLS_BEFORE_DIRECT_ROUTING;
  /** Whether onRefreshed() is running. Its lookups keep the refreshes going, but are no load. */
  #isNotifying = false;
  #refreshes = 0;
  #refreshing: Promise<void> | undefined;
  /** The refresh timer. It stays set during a refresh, and is cleared when the client is idle. */
  #timer: Timer | undefined;

  constructor(deps: DirectShardRouterDependencies) {
    this.#deps = deps;
    this.order = new RouteSwitch(deps.clock);
    this.#connections = new ShardConnectionPool(deps);
  }

  get hasTable(): boolean {
    return this.#table !== undefined;
  }

  /** The connection for calls without a route, or undefined if they use the first connection. */
  get metaClient(): Client | undefined {
    return ifReady(metaClientOf(this.#table));
  }

  /** Connects to the meta shard's process. */
  async start(): Promise<void> {
    await awaitWithTimeout(this.#deps.clock, START_MS_MAX, this.#refreshOnce());
  }

  /** Returns the connection to the target's shard, or undefined if none is ready. */
  clientFor(target: CallRoutingKey, rpc = "Publish"): Client | undefined {
    const shard = this.#shardFor(target, rpc);
    const client = shard === undefined ? undefined : this.#table?.clients[shard];
    this.#calls++;
    if (!this.#isNotifying && --this.#callsUntilBusy === 0) {
      this.#refreshes = 0;
      this.#refreshAfter(0);
    } else if (this.#timer === undefined) this.#refreshAfter(this.#isBusy ? 0 : QUIET_DELAY_MS);
    return ifReady(client);
  }

  /** Stops using a failed connection. Its calls take the main connection until the next refresh. */
  failed(client: Client): void {
    const table = this.#table;
    // On a single server, a connected process still owns its shard: another shard was unavailable.
    if (table === undefined || (!table.isCluster && ifReady(client))) return;
    const clients = table.clients.map((each) => (each === client ? undefined : each));
    this.#table = { ...table, clients };
    if (table.isCluster || !table.clients.includes(client) || this.#closing.signal.aborted) return;
    this.#refreshAfter(REFRESH.firstMs);
  }

  close(): void {
    this.#closing.abort();
    this.#timer?.cancel();
    this.#connections.close();
  }

  get #isBusy(): boolean {
    return this.#callsUntilBusy <= 0;
  }

  /** Whether a shard in use is restarting. Until it is connected, its calls need the meta shard. */
  get #lacksOwner(): boolean {
    if (this.#table?.isCluster !== false) return false;
    const { owners, processes } = this.#table;
    return [...owners.values()].some((shard = NO_OWNING_SHARD) => {
      return shard !== NO_OWNING_SHARD && processes[shard] === undefined;
    });
  }

  #shardFor(target: CallRoutingKey, rpc: string): number | undefined {
    const shard = this.#ownerOf(target);
    const kind = typeof target === "number" ? "key" : target[0];
    // The only direct path of release 0.2.0 is Call, for keys, ordered maps and buckets.
    const isNew = rpc === "Call" ? kind === "topic" || kind === "namespace" : hasDirectPath(rpc);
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
    const name = routeNameOf(located);
    const args = target[3];
    if (this.#lookupTargets.size < SHARD_LOOKUP_TARGETS_MAX) this.#lookupTargets.set(name, located);
    const layout = this.#table?.layouts.get(name);
    return (
      (layout && args && shardOfDividedBucketCall(layout, asBuffer(args))) ??
      this.#table?.owners.get(name)
    );
  }

  #refreshAfter(ms: number): void {
    const refresh = async (): Promise<void> => {
      // Keep refreshing while calls are in flight: a call on an unresponsive connection ends when a
      // refresh finds that another process owns its shard.
      if (this.#calls === 0 && !this.#connections.areInUse) return void (this.#timer = undefined);
      this.#calls = 0;
      await this.#refreshOnce();
      if (this.#closing.signal.aborted) return;
      const delayMs = backoffMs(REFRESH, this.#refreshes++);
      this.#refreshAfter(this.#lacksOwner ? REFRESH.firstMs : delayMs);
      this.#isNotifying = true;
      this.onRefreshed();
      this.#isNotifying = false;
    };
    this.#timer?.cancel();
    this.#timer = this.#deps.clock.after(ms, () => void refresh());
  }

  #refreshOnce(): Promise<void> {
    const end = (): void => void (this.#refreshing = undefined);
    return (this.#refreshing ??= this.#refresh().then(end, end));
  }

  async #locate() {
    const all = [...this.#lookupTargets.values()];
    // When the map of names to locate is full, clear it, so that it refills with the names in use
    // now.
    if (all.length === SHARD_LOOKUP_TARGETS_MAX) this.#lookupTargets.clear();
    // A call on the first connection restores it if it was lost.
    const home = this.#deps.home();
    const via = (ifReady(home) && this.metaClient) ?? home;
    const ask = async (wanted: readonly ShardLookupTarget[]) => {
      return { wanted, located: await this.#deps.locate(wanted, this.#closing.signal, via) };
    };
    return ask(all).catch((error: unknown) => {
      if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
      // Release 0.2.0 rejects a request with this kind.
      return ask(all.filter(([kind]) => kind !== "namespace"));
    });
  }

  async #refresh(): Promise<void> {
    const { wanted, located } = await this.#locate();
    const { owners = [], slots: ranges = [] } = located ?? {};
    const reported = located?.processes ?? [];
    const isCluster = reported.some((each) => each?.address !== undefined);
    // A meta shard that has just restarted does not know the other processes yet.
    const processes = reported.map((each, shard) => {
      const isConnected = !isCluster && ifReady(this.#table?.clients[shard]) !== undefined;
      return each ?? (isConnected ? this.#table?.processes[shard] : undefined);
    });
    const home = this.#deps.home();
    const connections = this.#connections;
    const { token: homeToken } = multiplexingChannelOf(home);
    connections.keepOnly(new Set(processes.flatMap((each) => each?.token ?? [])), this.metaClient);
    const slots = new SlotMap({ version: 0, ranges });
    const layouts = (located?.layouts ?? []).map((each) => {
      return each && { shards: each.shards, key: hashedKeyPattern(each.paths) };
    });
    const bucketShards = layouts.flatMap((each) => each?.shards ?? []);
    const used = new Set([
      ...(isCluster ? [] : [META_SHARD, ...owners]),
      ...(this.#isBusy ? [...owners, ...bucketShards] : []),
      ...(this.#isBusy && this.#usesKeys ? slots.owners : []),
    ]);
    const needed = [...used].flatMap((shard) => processes[shard] ?? []);
    await connections.search(
      needed.filter(({ token }) => token !== homeToken),
      processes.length,
    );
    const homeShard = processes.findIndex((each) => each !== undefined && each.token === homeToken);
    await this.#switchTo({
      slots,
      isCluster,
      processes,
      homeShard: this.#isBusy ? homeShard : META_SHARD,
      hasAllDirectPaths: located?.hasAllDirectPaths === true,
      owners: new Map(wanted.map((each, at) => [routeNameOf(each), owners[at]])),
      layouts: new Map(wanted.map((each, at) => [routeNameOf(each), layouts[at]])),
      clients: processes.map((each) => {
        return (
          each && (connections.get(each.token) ?? (each.token === homeToken ? home : undefined))
        );
      }),
    });
  }

  #switchTo(table: RoutingTable): Promise<void> {
    const old = this.#table;
    const isChanged = (route: string): boolean => {
      const [before, after] = [this.#describe(route, old), this.#describe(route, table)];
      return before.length !== after.length || before.some((each, at) => each !== after[at]);
    };
    return this.order.run(isChanged, () => (this.#table = table));
  }

  /** Lists everything that decides which connection and path the calls of a route take. */
  #describe(route: string, table: RoutingTable | undefined): unknown[] {
    if (table === undefined) return [];
    const { slots, homeShard, clients, hasAllDirectPaths } = table;
    const owner = table.owners.get(route);
    const layout = table.layouts.get(route);
    const isKeys = route === KEYS_ROUTE;
    const shards = isKeys ? slots.owners : [owner, ...(layout?.shards ?? [])];
    const connections = shards.flatMap((shard) => {
      const own =
        shard === undefined ? undefined : clients[shard === NO_OWNING_SHARD ? homeShard : shard];
      return own === undefined || shard === NO_OWNING_SHARD ? [own, metaClientOf(table)] : [own];
    });
    const division = isKeys ? slots.ranges : [...(layout?.key?.keys() ?? [])];
    return [hasAllDirectPaths, String(division), ...connections];
  }
}

/** Names the group of calls that share a route, and must keep their order. */
export function routeNameOf(target: CallRoutingKey | undefined): string {
  if (target === undefined) return "";
  return typeof target === "number" ? KEYS_ROUTE : `${target[0]} ${target[1]} ${target[2]}`;
}

function metaClientOf(table: RoutingTable | undefined): Client | undefined {
  return table?.isCluster === false ? table.clients[META_SHARD] : undefined;
}

function ifReady(client: Client | undefined): Client | undefined {
  return client !== undefined && multiplexingChannelOf(client).isReady ? client : undefined;
}
