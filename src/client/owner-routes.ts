/**
 * Sends the calls of a busy client straight to the shards that own their data. Any process forwards
 * any call, so a route that is missing or outdated costs only time.
 *
 *   calls ─▶ ask where their data is ─▶ connect to the owners ─▶ await calls in progress ─▶ switch
 *
 * Nothing of this happens with a server that has one shard, or is of an earlier release.
 */
import { isDeepStrictEqual } from "node:util";
import type { Client } from "@grpc/grpc-js";
import { asBuffer } from "../base/as-buffer.ts";
import { SlotMap } from "../cluster/slot-map.ts";
import { LOCATED_MAX, NO_OWNER } from "../engine/parts/shard-locations.ts";
import type { Located, ShardLocations } from "../engine/parts/shard-locations.ts";
import { backoffMs } from "../ports/backoff.ts";
import { hashedKey } from "../models/documents/placement.ts";
import type { Layout } from "../models/documents/placement.ts";
import type { Timer } from "../ports/clock.ts";
import { within } from "../ports/sleep.ts";
import { shardOfCall } from "./call-target.ts";
import type { CallTarget } from "./call-target.ts";
import { channelOf } from "./envelope-channel.ts";
import { OwnerConnections } from "./owner-connections.ts";
import type { ConnectionParts } from "./owner-connections.ts";
import { PendingCalls } from "./pending-calls.ts";

/** Fewer calls are not worth further connections. */
export const CALLS_MIN = 50;
/** Short at first, because topics and buckets may not exist yet. */
const REFRESH = { firstMs: 250, maxMs: 3_000 };
const SWITCH_MS_MAX = 1_000;

export interface RoutesParts extends ConnectionParts {
  /** The connection that gets all other calls. */
  readonly home: () => Client;
  locate(wanted: readonly Located[], signal: AbortSignal): Promise<ShardLocations | undefined>;
}

interface Table {
  readonly slots: SlotMap;
  /** By nameOf(). */
  readonly owners: ReadonlyMap<string, number | undefined>;
  /** Of divided buckets, by the same names. */
  readonly layouts: ReadonlyMap<string, Layout | undefined>;
  /** By shard. */
  readonly clients: readonly (Client | undefined)[];
}

export class OwnerRoutes {
  /** The calls with a target that are in progress. */
  readonly sent = new PendingCalls();
  /** New calls wait for it. Over another connection they could overtake earlier calls. */
  switching: Promise<void> | undefined;
  readonly #parts: RoutesParts;
  readonly #connections: OwnerConnections;
  readonly #closing = new AbortController();
  readonly #wanted = new Map<string, Located>();
  #usesKeys = false;
  #table: Table | undefined;
  /** Since the last refresh. */
  #calls = 0;
  #refreshes = 0;
  /** Set from the beginning of a refresh until the next one is due. */
  #timer: Timer | undefined;

  constructor(parts: RoutesParts) {
    this.#parts = parts;
    this.#connections = new OwnerConnections(parts);
  }

  get hasTable(): boolean {
    return this.#table !== undefined;
  }

  /** The connection to the owner, if there is one. */
  clientFor(target: CallTarget): Client | undefined {
    const shard = this.#ownerOf(target);
    const client = shard === undefined ? undefined : this.#table?.clients[shard];
    if (++this.#calls >= CALLS_MIN || client !== undefined) this.#timer ??= this.#refreshAfter(0);
    return client !== undefined && channelOf(client).isReady ? client : undefined;
  }

  /** Its calls are forwarded until the next refresh. */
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

  #ownerOf(target: CallTarget): number | undefined {
    if (typeof target === "number") {
      this.#usesKeys = true;
      return this.#table?.slots.ownerOf(target);
    }
    const located: Located = [target[0], target[1], target[2]];
    const name = nameOf(located);
    const args = target[3];
    if (this.#wanted.size < LOCATED_MAX) this.#wanted.set(name, located);
    const layout = this.#table?.layouts.get(name);
    return (layout && args && shardOfCall(layout, asBuffer(args))) ?? this.#table?.owners.get(name);
  }

  #refreshAfter(ms: number): Timer {
    const refresh = async (): Promise<void> => {
      // Calls that wait on a silent connection end when their shard has another process.
      if (this.#calls === 0 && !this.#connections.areInUse) return void (this.#timer = undefined);
      this.#calls = 0;
      await this.#refresh().catch(() => {});
      if (this.#closing.signal.aborted) return;
      this.#timer = this.#refreshAfter(backoffMs(REFRESH, this.#refreshes++));
    };
    return this.#parts.clock.after(ms, () => void refresh());
  }

  async #refresh(): Promise<void> {
    const wanted = [...this.#wanted.values()];
    // Makes room for the names that are in use now.
    if (wanted.length === LOCATED_MAX) this.#wanted.clear();
    const located = await this.#parts.locate(wanted, this.#closing.signal);
    const { processes = [], owners = [], slots: ranges = [] } = located ?? {};
    const home = this.#parts.home();
    const connections = this.#connections;
    const { token: homeToken } = channelOf(home);
    connections.keepOnly(new Set(processes.flatMap((each) => each?.token ?? [])));
    const slots = new SlotMap({ version: 0, ranges });
    const layouts = (located?.layouts ?? []).map((each) => {
      return each && { shards: each.shards, key: hashedKey(each.paths) };
    });
    const ofParts = layouts.flatMap((each) => each?.shards ?? []);
    const used = [...new Set([...owners, ...ofParts, ...(this.#usesKeys ? slots.owners : [])])];
    const needed = used.flatMap((shard) => processes[shard] ?? []);
    await connections.search(
      needed.filter(({ token }) => token !== homeToken),
      processes.length,
    );
    // Any process can route the other calls on divided data, which spares the meta shard.
    const homeShard = processes.findIndex((each) => each !== undefined && each.token === homeToken);
    const ownerAt = (at: number) => (owners[at] === NO_OWNER ? homeShard : owners[at]);
    await this.#switchTo({
      slots,
      owners: new Map(wanted.map((each, at) => [nameOf(each), ownerAt(at)])),
      layouts: new Map(wanted.map((each, at) => [nameOf(each), layouts[at]])),
      clients: processes.map((each) => {
        return each && (each.token === homeToken ? home : connections.to(each.token));
      }),
    });
  }

  async #switchTo(table: Table): Promise<void> {
    if (this.#table !== undefined && hasSameRoutes(this.#table, table)) return;
    const settled = this.sent.settled().then(() => true);
    this.switching = within(this.#parts.clock, SWITCH_MS_MAX, settled).then((isSettled) => {
      if (isSettled === true) this.#table = table;
    });
    // This continues directly before the calls that wait, so no later call gets ahead of them.
    await this.switching;
    this.switching = undefined;
  }
}

function nameOf([kind, namespace, name]: Located): string {
  return `${kind} ${namespace} ${name}`;
}

function hasSameRoutes(old: Table, next: Table): boolean {
  if (String(old.slots.ranges) !== String(next.slots.ranges)) return false;
  if (next.clients.some((client, shard) => client !== old.clients[shard])) return false;
  return [...next.owners].every(([name, shard]) => {
    const isSame = old.owners.get(name) === shard;
    return isSame && isDeepStrictEqual(old.layouts.get(name), next.layouts.get(name));
  });
}
