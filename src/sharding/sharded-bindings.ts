/**
 * Runs each binding on the shard of its topic. At the namespace's home, an event is therefore
 * written and acknowledged in one operation, as on a single process. The definitions are a catalog
 * of the meta shard, which the other shards keep in memory.
 */
import { asBuffer } from "../base/as-buffer.ts";
import type { Key } from "../base/key.ts";
import { META_SHARD } from "../cluster/slot-map.ts";
import type {
  BindingPlacement,
  TopicToBucketBindingManager,
} from "../engine/documents/bindings/binding-manager.ts";
import type { BindingTransaction } from "../engine/documents/bindings/topic-to-bucket-writer.ts";
import type { Session } from "../engine/sessions/session.ts";
import { decodeTopicBinding } from "../models/documents/bindings.ts";
import type { TopicBucketBinding } from "../models/documents/bindings.ts";
import { bindingRowPrefix, rowRangeOfPrefix } from "../models/documents/rows.ts";
import type { EventsModel } from "../models/events/events-model.ts";
import type { Topic } from "../models/events/topics/topic.ts";
import type { OperationTransaction } from "../shard/operation.ts";
import { rowsWithPrefix } from "../shard/write-overlay.ts";
import type { CatalogCopy } from "./links/catalog-copy.ts";
import type { ShardedTopicService } from "./topics/sharded-topics.ts";
import { CrossShardCoordinator } from "./transactions/coordinator.ts";
import type { CoordinatorDependencies } from "./transactions/coordinator.ts";

/** Written rows, and deleted ones without a value. */
type Rows = Map<Key, Uint8Array | undefined>;

interface Messages {
  all(rows: Rows): void;
  changed(rows: Rows): void;
}

interface Host extends CoordinatorDependencies {
  readonly model: EventsModel;
  readonly bindings: TopicToBucketBindingManager;
  readonly topics: ShardedTopicService;
}

const bindingRows = () => [rowsWithPrefix(bindingRowPrefix)];

export class ShardedBindings implements BindingPlacement {
  readonly #host: Host;
  readonly #copy: CatalogCopy<Messages>;
  readonly #rows: Rows = new Map();
  readonly #definitions = new Map<Key, TopicBucketBinding>();
  /** The ids of the topics that are being moved for a binding. */
  readonly #gathering = new Set<number>();

  constructor(host: Host) {
    const { feed, shard, bindings } = (this.#host = host);
    const { start, end } = rowRangeOfPrefix(bindingRowPrefix);
    this.#apply(
      new Map(Array.from(shard.tip.range(start, end), ([key, row]) => [key, Buffer.from(row)])),
    );
    const changed = (rows: Rows): void => {
      this.#apply(rows);
      bindings.reconcile();
    };
    this.#copy = feed.add<Messages>({
      name: "bindings",
      capability: "homeBindings",
      snapshot: () => [["all", new Map(this.#rows)]],
      apply: {
        all: (rows) => {
          this.#rows.clear();
          this.#definitions.clear();
          changed(rows);
        },
        changed,
      },
    });
    bindings.placement = this;
    bindings.reconcileSoon();
  }

  get copies(): ReadonlyMap<Key, TopicBucketBinding> | undefined {
    return this.#host.feed.isSource ? undefined : this.#definitions;
  }

  get mayWrite(): boolean {
    return this.#copy.isUsable;
  }

  get mayWriteAtomically(): boolean {
    return this.#host.held.isEmpty;
  }

  gather({ id }: Topic): void {
    const { model, links, topics, tasks } = this.#host;
    const { placer } = topics;
    const move = (): Promise<void> | undefined => {
      const topic = model.catalog.byId(id);
      if (topic === undefined || topic.isWhole) return undefined;
      return links.supports("homeBindings")
        ? placer?.gather(topic)
        : placer?.moveOnDemand(id, META_SHARD);
    };
    if (placer === undefined || this.#gathering.has(id)) return;
    this.#gathering.add(id);
    void tasks
      .retryUntilDone("Moving the topic of a binding", async () => move())
      .then(() => this.#gathering.delete(id));
  }

  /** The meta shard never prepares, so it can acknowledge as a single process does. */
  transactionOf(session: Session, namespace: string): BindingTransaction | undefined {
    const { links, topics } = this.#host;
    if (links.own === META_SHARD) return undefined;
    const coordinator = new CrossShardCoordinator(this.#host, session);
    return {
      begin: () => coordinator.begin(false, { namespace, router: links.own }),
      acknowledge: ({ deliveryId, group: { topic } }) => {
        const { namespaceId } = topic;
        topics
          .changesOf(coordinator)
          .add({ kind: "settle", namespaceId, deliveryId, outcome: { ok: true } });
      },
      commit: (own) => coordinator.commit(own).finally(() => coordinator.close()),
      rollback: () => coordinator.close(),
    };
  }

  /** See CrossShardHooks.copying(). */
  copying(operation: OperationTransaction): (() => Promise<void>) | undefined {
    const { feed, bindings } = this.#host;
    if (!feed.isSource || (this.#rows.size === 0 && !bindings.wasPut)) return undefined;
    let rows: Rows | undefined;
    const note = (key: Key): void => {
      if (!key.startsWith(bindingRowPrefix)) return;
      const row = operation.get(key);
      (rows ??= new Map()).set(key, row && Buffer.from(row));
    };
    operation.showTo({ wantedRows: bindingRows, put: note, delete: note, deleteRange: () => {} });
    const changed = rows;
    return changed && (() => this.#publish(changed));
  }

  /** Waits for the shards that may be running the old definitions. */
  #publish(rows: Rows): Promise<void> {
    const old = [...rows.keys()].flatMap((key) => this.#definitions.get(key) ?? []);
    const namespaceIds = new Set(old.map(({ namespaceId }) => namespaceId));
    const topics = [...namespaceIds].flatMap((id) => [...this.#host.model.catalog.topicsIn(id)]);
    const holders = new Set(topics.map(({ away = META_SHARD }) => away));
    holders.delete(META_SHARD);
    this.#apply(rows);
    return this.#copy.publish(["changed", rows], { concerned: holders, holders });
  }

  #apply(rows: Rows): void {
    for (const [key, row] of rows) {
      this.#rows.delete(key);
      this.#definitions.delete(key);
      if (row === undefined) continue;
      this.#rows.set(key, row);
      this.#definitions.set(key, decodeTopicBinding(key, asBuffer(row)));
    }
  }
}
