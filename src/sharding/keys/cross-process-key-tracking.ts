/**
 * Implements CLIENT TRACKING across processes, by sending every key change to the processes that
 * have tracking clients.
 */
import type { ShardLinkManager, ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import type {
  ChangedKey,
  ClientCacheTracker,
  RemoteCachingClients,
} from "../../engine/keys/key-tracking.ts";
import type { TransactionBranchServer } from "../transactions/branches.ts";

interface Calls {
  tracks(isOn: boolean): void;
  /**
   * Reports a changed key. `client` is the client that changed it, if that client is connected to
   * the receiving process.
   */
  changed(change: Omit<ChangedKey, "by">, client: number | undefined): void;
  allChanged(): void;
}

export class CrossProcessKeyTracking implements RemoteCachingClients {
  readonly #links: ShardLinkManager;
  readonly #tracking: ClientCacheTracker;
  readonly #branches: TransactionBranchServer;
  readonly #service: ShardRpcClient<Calls>;
  readonly #tracked = new Set<number>();

  constructor(
    links: ShardLinkManager,
    tracking: ClientCacheTracker,
    branches: TransactionBranchServer,
  ) {
    this.#links = links;
    this.#tracking = tracking;
    this.#branches = branches;
    this.#service = links.offer<Calls>("changes", {
      tracks: (from, isOn) => void (isOn ? this.#tracked.add(from) : this.#tracked.delete(from)),
      changed: (_from, change, client) => {
        const own = client === undefined ? undefined : branches.find(links.own, client);
        tracking.notifyLocal({ ...change, by: own?.session.keysContext ?? this });
      },
      allChanged: () => tracking.allChanged(),
    });
    tracking.others = this;
    links.onUp(() => {
      this.toggled();
      // Invalidate all keys that tracking clients have cached, because the other process's changes
      // were missed while the link to it was down.
      tracking.allChanged();
    });
    links.onDown((other) => this.#tracked.delete(other));
  }

  get isOn(): boolean {
    return this.#tracked.size > 0;
  }

  toggled(): void {
    const isOn = this.#tracking.trackerCount > 0;
    for (const other of this.#links.others) this.#service.notify(other, "tracks", isOn);
  }

  changed({ by, ...change }: ChangedKey): void {
    const [process, client] = this.#branches.clientOf(by) ?? [];
    for (const other of this.#tracked) {
      this.#service.notify(other, "changed", change, other === process ? client : undefined);
    }
  }

  /** Notifies the tracking processes that any key of this shard may have changed. */
  allChanged(): void {
    for (const other of this.#tracked) this.#service.notify(other, "allChanged");
  }
}
