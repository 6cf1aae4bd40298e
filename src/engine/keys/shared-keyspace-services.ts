/**
 * The key state that all sessions share: keyspaces, scan cursors, active expiry and change
 * notifications.
 */
import { allCapabilities } from "../../base/capabilities.ts";
import type { ClusterCapabilities } from "../../base/capabilities.ts";
import type { Key } from "../../base/key.ts";
import { createCollectionIdGenerator } from "../../models/keys/collection-ids.ts";
import { ExpiryRunner } from "../../models/keys/expiry-runner.ts";
import { keyTypeOfNotification } from "../../models/keys/key-types.ts";
import type {
  KeyChange,
  KeyOperationContext,
  KeyHitCounters,
  KeyWatcher,
} from "../../models/keys/keys.ts";
import { RowSampler } from "../../models/keys/row-sampler.ts";
import { Keyspace } from "../../models/keys/rows.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Random } from "../../ports/random.ts";
import type { Shard } from "../../shard/shard.ts";
import { KeyWaiterRegistry } from "./key-waiter-registry.ts";
import type { KeyspaceEventClass, KeyspaceEventPublisher } from "./keyspace-events.ts";
import { MessageBacklog } from "./message-backlog.ts";
import { ScanCursorRegistry } from "./scan-cursor-registry.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";
import { SlicedKeyWriter } from "./sliced-key-writer.ts";

/** The maximum number of cached keyspaces. */
const SPACES_MAX = 10_000;

export interface SharedKeyspaceServicesOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  /** The clock of time slices, if it differs from `clock`. */
  readonly queryClock?: Clock | undefined;
  readonly capabilities?: ClusterCapabilities | undefined;
  readonly random: Random;
  readonly events: KeyspaceEventPublisher;
  readonly warn: (message: string) => void;
  /** See NamespacesService.current(). The default assumes that namespaces never move. */
  readonly current?: (namespace: SessionNamespace) => SessionNamespace | undefined;
}

interface KnownSpace {
  readonly space: Keyspace;
  readonly namespace: SessionNamespace;
}

export class SharedKeyspaceServices implements KeyWatcher {
  readonly random: Random;
  readonly cursors: ScanCursorRegistry;
  readonly rowSampler: RowSampler;
  readonly waiters: KeyWaiterRegistry;
  readonly slicedWriter: SlicedKeyWriter;
  readonly sliceClock: Clock;
  readonly reads: KeyHitCounters;
  readonly newId: () => Key;
  /** With several shards, returns a promise if the key's notifications must be delayed. */
  heldUntil: ((namespaceId: number, key: Key) => Promise<unknown> | undefined) | undefined;
  used: KeyWatcher["used"];
  readonly #events: KeyspaceEventPublisher;
  readonly #backlog: MessageBacklog;
  readonly #runner: ExpiryRunner;
  readonly #current: NonNullable<SharedKeyspaceServicesOptions["current"]>;
  readonly #spaces = new Map<number, KnownSpace>();
  /**
   * The ids of removed namespaces. They are cached because their keys still expire and cause
   * lookups.
   */
  readonly #nameless = new Set<number>();

  constructor(options: SharedKeyspaceServicesOptions) {
    const { shard, clock, random, events, warn, current = (same) => same } = options;
    this.#current = current;
    this.random = random;
    this.newId = createCollectionIdGenerator(clock, random);
    this.cursors = new ScanCursorRegistry(clock.now());
    this.rowSampler = new RowSampler(random);
    this.waiters = new KeyWaiterRegistry(shard, clock);
    const { queryClock = clock, capabilities = allCapabilities } = options;
    this.sliceClock = queryClock;
    this.slicedWriter = new SlicedKeyWriter({ shard, clock: queryClock, capabilities });
    this.#events = events;
    this.#backlog = events.pubsub.backlog = new MessageBacklog(queryClock);
    this.reads = events.reads;
    this.#runner = new ExpiryRunner({
      clock,
      shard,
      contextOf: (namespaceId, now) => this.#contextOf(namespaceId, now),
      pause: () => this.pause ?? this.slicedWriter.whenExpiryMayRun(),
      onError: (error) => warn(`Expired keys could not be removed: ${String(error)}`),
    });
    this.#runner.load(shard.tip);
    shard.attach({ rebuild: (view) => this.#runner.load(view) });
  }

  get enabled(): boolean {
    return this.#events.enabled;
  }

  /** Resolves when CLIENT PAUSE ends. Until then, no key is removed in the background. */
  get pause(): Promise<void> | undefined {
    return this.#events.pause?.over;
  }

  get nextExpiry(): number {
    return this.#runner.nextExpiry;
  }

  /** Returns the cached keyspace of a namespace. */
  spaceOf(namespace: SessionNamespace): Keyspace {
    const known = this.#spaces.get(namespace.id);
    if (known?.namespace === namespace) return known.space;
    if (this.#spaces.size >= SPACES_MAX) this.#spaces.clear();
    const space = known?.space ?? new Keyspace(namespace.id);
    this.#spaces.set(namespace.id, { space, namespace });
    return space;
  }

  expiresAt(time: number): void {
    this.#runner.expiresAt(time);
  }

  expiryAdded(): void {
    this.#runner.backlog.added(1);
  }

  expired(): void {
    this.#events.expiredKeys++;
  }

  evicted(count: number): void {
    this.#events.evictedKeys += count;
  }

  changed(change: KeyChange): void {
    const held = this.heldUntil?.(change.namespaceId, change.key);
    if (held === undefined) this.#notify(change);
    else void held.then(() => this.#notify(change));
  }

  #notify({ namespaceId, event, key, by }: KeyChange): void {
    const known = this.#spaces.get(namespaceId)?.namespace;
    const namespace = this.#namespaceOf(namespaceId, known);
    const { tracking } = this.#events;
    if (tracking.isOn && event !== "new" && tracking.admitChange()) {
      const name = Buffer.from((namespace ?? known)?.name ?? "").toString("latin1");
      tracking.changed({ key, namespaceId, namespace: name, by });
    }
    const send =
      namespace && this.#events.prepare({ class: classOf(event), event, key, namespace });
    if (send !== undefined) this.#backlog.notify(send, key.length);
  }

  close(): void {
    this.#backlog.flush();
    this.#runner.close();
    this.waiters.close();
    this.slicedWriter.close();
  }

  /** Finding a name by id scans the whole namespace tree, so both hits and misses are cached. */
  #namespaceOf(id: number, known: SessionNamespace | undefined): SessionNamespace | undefined {
    if (known === undefined && this.#nameless.has(id)) return undefined;
    const namespace = this.#current(known ?? { id, name: "" });
    if (namespace === undefined) {
      this.#spaces.delete(id);
      if (this.#nameless.size >= SPACES_MAX) this.#nameless.clear();
      this.#nameless.add(id);
    } else if (namespace !== known) this.spaceOf(namespace);
    return namespace;
  }

  #contextOf(namespaceId: number, now: number): KeyOperationContext {
    const space = this.#spaces.get(namespaceId)?.space ?? new Keyspace(namespaceId);
    return { space, now, watcher: this };
  }
}

function classOf(event: string): KeyspaceEventClass {
  if (event === "expired" || event === "evicted" || event === "new") return event;
  return keyTypeOfNotification(event) ?? "generic";
}
