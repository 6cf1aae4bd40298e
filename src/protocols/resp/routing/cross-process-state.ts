/**
 * Shares RESP state between processes: MONITOR output, redirected invalidations, SCAN cursors,
 * settings and the ports of the shards. A client id or cursor id modulo SHARDS_MAX gives the
 * process that owns it.
 */
import type { Key } from "../../../base/key.ts";
import type { ShardLinkManager, ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import { SHARDS_MAX } from "../../../cluster/slot-map.ts";
import type { ScanCursorRegistry } from "../../../engine/keys/scan-cursor-registry.ts";
import { sendCacheInvalidation } from "../client-tracking.ts";
import type { InvalidationSender, RespServer, ShardClientAddress } from "../command.ts";
import { applySettingsWithUndo } from "../commands/config.ts";

type Settings = readonly (readonly [name: string, value: string])[];

/** Release 0.2.0 neither sends nor reads `startedAt`. */
interface Calls {
  joined(port: ShardClientAddress | undefined, settings: Settings, startedAt?: number): void;
  configure(settings: Settings): void;
  monitored(isOn: boolean): void;
  show(line: Buffer): void;
  /**
   * Returns false if the client is gone; release 0.2.0 returns nothing. `startedAt` identifies the
   * process that the client was connected to, because a restarted process reuses client ids.
   */
  invalidate(id: number, keys: readonly Key[] | undefined, startedAt?: number): boolean | undefined;
  placeOf(cursor: number, of: Key): Key;
}

export class CrossProcessRespState {
  /** The address of each shard for Redis Cluster clients, indexed by shard. */
  readonly ports: (ShardClientAddress | undefined)[] = [];
  readonly cursors: ScanCursorRegistry;
  readonly #links: ShardLinkManager;
  readonly #service: ShardRpcClient<Calls>;
  /**
   * The settings changed by CONFIG SET. A restarted process receives them from the other processes.
   */
  readonly #settings = new Map<string, string>();
  readonly #monitored = new Set<number>();
  /** The start times of this process and the linked processes, indexed by shard. */
  readonly #startTimes: (number | undefined)[] = [];

  constructor(links: ShardLinkManager, server: RespServer) {
    const { clients } = server;
    const { monitors } = clients;
    this.#links = links;
    this.#startTimes[links.own] = server.startedAt;
    this.cursors = server.engine.openSession().keys().watcher.cursors;
    for (const numbered of [clients, this.cursors]) numbered.numberFrom(links.own, SHARDS_MAX);
    const configure = (settings: Settings): void => {
      applySettingsWithUndo(server, settings);
      for (const [name, value] of settings) this.#settings.set(name, value);
    };
    const monitored = this.#monitored;
    const service = links.offer<Calls>("clients", {
      joined: (...[from, port, settings, startedAt]) => {
        this.#startTimes[from] = startedAt;
        this.ports[from] = port ?? this.ports[from];
        configure(settings.filter(([name]) => !this.#settings.has(name)));
      },
      configure: (_from, settings) => configure(settings),
      monitored: (from, isOn) => void (isOn ? monitored.add(from) : monitored.delete(from)),
      show: (_from, line) => monitors.show(line),
      invalidate: (...[, id, keys, startedAt = server.startedAt]) =>
        startedAt === server.startedAt && sendCacheInvalidation(clients.get(id), keys, true),
      placeOf: (_from, cursor, of) => this.cursors.find(cursor, of),
    });
    this.#service = service;
    monitors.others = {
      get isOn() {
        return monitored.size > 0;
      },
      show: (line) => monitored.forEach((other) => service.notify(other, "show", line)),
      toggled: () =>
        links.others.forEach((each) => service.notify(each, "monitored", monitors.hasLocalClients)),
    };
    links.onUp((other) => {
      this.#join(other);
      service.notify(other, "monitored", monitors.hasLocalClients);
    });
    links.onDown((other) => {
      monitored.delete(other);
      this.#startTimes[other] = undefined;
    });
  }

  /** Resolves when the other processes know the port of this shard. */
  listensAt(port: ShardClientAddress): Promise<void> {
    this.ports[this.#links.own] = port;
    for (const other of this.#links.others) this.#join(other);
    return this.#links.awaitDelivery();
  }

  /** Applies already validated settings in all processes. */
  async configure(settings: Settings): Promise<void> {
    const all = [this.#links.own, ...this.#links.others];
    await Promise.allSettled(all.map((each) => this.#service.call(each, "configure", settings)));
  }

  invalidationSenderFor(id: number): InvalidationSender {
    const process = id % SHARDS_MAX;
    const startedAt = this.#startTimes[process];
    return (keys) =>
      this.#service.call(process, "invalidate", id, keys, startedAt).then(
        (isSent) => isSent !== false,
        () => false,
      );
  }

  /** Fetches the position of a SCAN cursor from the process that issued it. */
  async placeOf(cursor: number, of: Key): Promise<Key> {
    const process = cursor % SHARDS_MAX;
    if (cursor <= 0 || this.#links.linkToken(process) === undefined) return "";
    return this.#service.call(process, "placeOf", cursor, of);
  }

  #join(other: number): void {
    const { own } = this.#links;
    const settings = [...this.#settings];
    this.#service.notify(other, "joined", this.ports[own], settings, this.#startTimes[own]);
  }
}
