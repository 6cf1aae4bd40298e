/**
 * Serves stale reads in a cluster of several shards. Each replica on a node runs in its own
 * process, as a leader or a follower. These processes have direct links to each other, which need
 * no NATS and carry only reads.
 *
 * The replicas lag by different amounts. That is harmless unless data has moved between their
 * shards, so each replica first confirms that it has the data that the reader expects. If it does
 * not, or if the node has no replica of a shard, the read goes to the leaders.
 */
import { defaultClusterTimeouts } from "../../cluster/deadlines.ts";
import { ShardLinkManager } from "../../cluster/shard-link-manager.ts";
import type {
  ShardLinkManagerDependencies,
  ShardRpcClient,
} from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import { leaderOnlyError } from "../../shard/follower-shard.ts";
import type { Engine } from "../../engine/engine.ts";
import {
  ReplicaDocumentReader,
  isReadOnlyDocumentCall,
} from "../documents/replica-document-reader.ts";
import { ReplicaTopicReader, isReadOnlyTopicCall } from "../topics/replica-topic-reader.ts";
import type { TopicPartitions } from "../topics/replica-topic-reader.ts";
import { servePointShardCalls } from "../points/serve-points.ts";
import { CrossShardKeyAdmin } from "../keys/cross-shard-key-admin.ts";
import { createRoutedKeysApi } from "../keys/routed-keys.ts";
import type { CoordinatorRunner } from "../keys/routed-keys.ts";
import { createRoutedZMap } from "../keys/routed-zmap.ts";
import { isSlotMigrationComplete } from "../../engine/layout/rows.ts";
import type { CrossShardServices } from "../../engine/parts/cross-shard-services.ts";
import { ReplicaKeyReader } from "./replica-key-reader.ts";

const readOnlyCalls = /^(?:cop(?:y|ied)|view costs\.|points\.(?:open|ask|release|windows|bytes)$)/;

export type NodeStaleReadRouterOptions = Pick<
  ShardLinkManagerDependencies,
  "own" | "network" | "addressOf" | "onFault"
>;

interface Calls {
  /**
   * Refreshes the replica, and returns whether it has the data for this slot map version and these
   * topics.
   */
  show(version: number, topics: readonly TopicPartitions[]): Promise<boolean>;
}

export class NodeStaleReadRouter {
  readonly links: ShardLinkManager;
  readonly keys: ReplicaKeyReader;
  readonly documents: ReplicaDocumentReader;
  readonly #engine: Engine;
  readonly #topics: ReplicaTopicReader;
  readonly #service: ShardRpcClient<Calls>;

  /**
   * The links to this node's other replicas are not opened until start(), so callers can still
   * register services on them.
   */
  constructor(engine: Engine, options: NodeStaleReadRouterOptions) {
    const { series, topics, ...own } = engine.shardParts;
    const refusal: ShardLinkManagerDependencies["refusal"] = (name, args) => {
      const isRead = isReadOnlyTopicCall(name, args) || isReadOnlyDocumentCall(name, args);
      return isRead || readOnlyCalls.test(name) ? undefined : leaderOnlyError();
    };
    // Use a dummy shard clock. Links between replicas never cause writes, so they need not exchange
    // the shards' times.
    const time = { now: 0, notBefore: () => {} };
    // Give the links the clock that queries use, because they need timers and a follower's main
    // clock never fires any.
    const clock = own.queryClock;
    const links = new ShardLinkManager({ ...options, clock, time, refusal, mayBeAbsent: true });
    this.#engine = engine;
    this.links = links;
    this.keys = new ReplicaKeyReader({ ...own, links });
    this.documents = new ReplicaDocumentReader(engine, links, () => this.keys.map.shards);
    this.#topics = new ReplicaTopicReader({ ...own, ...topics, links, isCopy: true });
    const points = servePointShardCalls({ ...own, ...series, links, isCopy: true });
    this.#service = links.offer<Calls>("copy", {
      show: async (_from, version, shares) => {
        await engine.refresh();
        const hasData =
          isSlotMigrationComplete(series.shard.durable, version) && this.#topics.has(shares);
        return hasData && this.keys.map.version === version;
      },
    });
    if (links.own !== META_SHARD || !engine.follows) return;
    series.models.spread.readThrough({ links, service: points });
    engine.shards = this.#asShards();
  }

  async start(): Promise<void> {
    const { links } = this;
    await links.listen();
    for (let shard = META_SHARD; shard < links.own; shard++) links.dial(shard);
  }

  /**
   * Refreshes all replicas on this node. The meta shard calls this before a stale read. Returns
   * false if the read must go to the leaders, because a replica lacks data or has not replied
   * within twice the timeout.
   */
  async refreshAll(timeoutMs = defaultClusterTimeouts.timeoutMs): Promise<boolean> {
    await this.#engine.refresh();
    const { version, shards } = this.keys.map;
    const shares = this.#topics.shares;
    const shown = shards.map((shard) => {
      return this.#service.call(shard, "show", version, shares.get(shard) ?? []);
    });
    const all = awaitWithTimeout(
      this.#engine.shardParts.queryClock,
      2 * timeoutMs,
      Promise.all(shown),
    );
    return (await all.catch(() => undefined))?.every(Boolean) === true;
  }

  close(): void {
    this.links.close();
  }

  #asShards(): CrossShardServices {
    const run: CoordinatorRunner = async (work) => work(this.keys);
    const keysOf = (namespace: string) => createRoutedKeysApi(run, namespace);
    const apart = () => Promise.reject(leaderOnlyError());
    const zmapOf = (namespace: string) => createRoutedZMap({ run, apart, namespace });
    const { events, counts } = this.#topics.readAll();
    const nothing = (): undefined => undefined;
    const unused = { useOwn: nothing, close: nothing };
    return {
      keysOf,
      zmapOf,
      allKeys: new CrossShardKeyAdmin(run),
      spread: (session) => ({ ...unused, transactions: session, keysOf, zmapOf }),
      topics: {
        events,
        counts: () => this.refreshAll().then(counts),
        isAway: () => false,
      },
      close: () => this.close(),
    };
  }
}
