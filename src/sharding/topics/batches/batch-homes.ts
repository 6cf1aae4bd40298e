/**
 * Locates the batches of a namespace. They move with its ordered map (map-mover.ts), so the slot map
 * names their shard. A prepared transaction locks a batch under the keys of its rows.
 */
import { must } from "../../../base/assert.ts";
import type { Key } from "../../../base/key.ts";
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import type { ShardPlacement } from "../../../engine/layout/placement.ts";
import type { Timer } from "../../../ports/clock.ts";
import { transactionAbortedError } from "../../links/local-shard.ts";
import { eventLockName } from "../routing/topic-locks.ts";
import { isUnfinished } from "../../../models/events/changes/event-state.ts";
import { decodeEvent } from "../../../models/events/messages/stored-event.ts";
import type { EventTags } from "../../../models/events/messages/stored-event.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import {
  batchRowKeys,
  batchTablesOf,
  findBatch,
  homeBatchTable,
  isBatchStarted,
  readJsonRow,
  namespaceIdOfBatchTable,
  sharedBatchTable,
} from "../../../models/events/results/batch-rows.ts";
import type { BatchJoin, BatchName, BatchRow } from "../../../models/events/results/batch-rows.ts";
import { findStoredEvent } from "../../../models/events/topics/lookup.ts";
import { prefixUpperBound } from "../../../models/events/topics/rows.ts";
import { topicMovedError } from "../../../models/events/topics/topic.ts";
import { sleep } from "../../../ports/sleep.ts";
import type { LocalShardServices } from "../../links/local-shard.ts";
import { DocumentReadWriteSet } from "../../locks/document-read-write-set.ts";
import type { OrderedMapMover } from "../../moves/map-mover.ts";
import { REPEAT_MS, repeatCall } from "../../routing/repeat-call.ts";
import { outdatedSlotMapError } from "../../routing/routes.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import type { TopicLocationDirectory } from "../routing/topic-location-directory.ts";
import { isUnassignedTopic, shardOfPartition, topicsByShard } from "../routing/topic-location.ts";
import type { TopicLocks } from "../routing/topic-locks.ts";
import type { BatchSource, BatchTableRef, RoutedBatchTable } from "./batch-reader.ts";
import { SharedBatchList } from "./shared-batch-list.ts";

export interface BatchHomesDependencies extends TopicRoutingDependencies {
  readonly host: Pick<LocalShardServices, "routes" | "held">;
  readonly maps: Pick<OrderedMapMover, "fetch" | "has" | "onArrived">;
  readonly heldTopics: TopicLocks;
  readonly places: TopicLocationDirectory;
  readonly outboxes: { catchUp(senders: readonly number[], last: number): Promise<void> };
}

const JOIN_LOCK_WAIT_MS = 1000;

interface WantedBatch extends BatchName {
  readonly join: { readonly topic: string };
  /** Whether the batch gets a number even if its id is in use. The commit then checks the id. */
  readonly isReplacement?: boolean;
}

interface JoinState {
  readonly meta: EventTags;
  readonly isUnfinished: boolean;
}

export interface ReplaceableBatch extends JoinState {
  readonly batch: BatchJoin;
}

export interface NewBatchNumber {
  readonly number: number;
  /** The batch with the same id whose join is gone. The commit must take the id from it. */
  readonly replaces?: number | undefined;
}

interface Calls {
  /** Frees the id of a batch whose join is gone at once, even if the caller's transaction fails. */
  number(routed: RoutedBatchTable, batch: WantedBatch): number | undefined;
  /** Works like number(), but leaves that to the commit. It needs "replacedBatches". */
  numberToReplace(routed: RoutedBatchTable, batch: WantedBatch): NewBatchNumber | undefined;
  arrived(routed: RoutedBatchTable): void;
  isJoinKnown(batch: BatchJoin): boolean;
  find(routed: RoutedBatchTable, name: BatchName): BatchJoin | undefined;
  readJoin(batch: BatchJoin): JoinState | undefined;
}

export function shardOfBatchTable(map: ShardPlacement, table: Key): number {
  const namespaceId = namespaceIdOfBatchTable(table);
  return namespaceId === undefined ? META_SHARD : map.ownerOfMap(namespaceId);
}

export class BatchHomes implements BatchSource {
  readonly #deps: BatchHomesDependencies;
  readonly #shared: SharedBatchList;
  readonly #service: ShardRpcClient<Calls>;

  constructor(deps: BatchHomesDependencies) {
    const { links, model, maps, heldTopics, shard } = (this.#deps = deps);
    this.#shared = new SharedBatchList(deps);
    this.#service = links.offer<Calls>("batch homes", {
      number: async (_from, routed, batch) => {
        const gone = await this.#findIfJoinIsGone(routed, batch);
        if (gone !== undefined) await this.#freeId(routed, gone);
        return (await this.#numberHere(routed, batch))?.number;
      },
      numberToReplace: async (_from, routed, batch) =>
        this.#numberHere(routed, batch, await this.#findIfJoinIsGone(routed, batch)),
      arrived: (_from, routed) => this.#whenArrived(routed),
      isJoinKnown: (_from, batch) => this.#isJoinKnownHere(batch),
      find: (_from, routed, name) => this.#findHere(routed, name),
      readJoin: (_from, batch) => this.#readJoinHere(batch),
    });
    model.results.outbox.linked = {
      hasBatchesOf: (namespaceId) => maps.has(namespaceId),
      isTopicLocked: (topicId) => heldTopics.isLocked(topicId),
      whenTopicFree: (topicId) => heldTopics.whenFree([topicId], () => {}),
    };
    const resumeTasks = (): void => model.results.batches.maintenance.load(shard.tip);
    maps.onArrived.add(resumeTasks);
    resumeTasks();
  }

  shardOf(table: Key): number {
    return shardOfBatchTable(this.#deps.host.routes.map, table);
  }

  tablesOf(namespaceId: number): readonly Key[] {
    return batchTablesOf(namespaceId).filter((table) =>
      table === sharedBatchTable
        ? this.#shared.mayInclude(namespaceId)
        : this.#deps.links.shardSupports(this.shardOf(table), "homeBatches"),
    );
  }

  /** Returns a number for a new batch, or undefined if it exists. Throws like isBatchStarted(). */
  async newNumber(batch: WantedBatch): Promise<NewBatchNumber | undefined> {
    const { namespaceId } = batch;
    const numberIn = (table: Key) =>
      this.route({ namespaceId, table }, (shard, routed) =>
        this.#service.call(shard, "number", routed, batch),
      );
    const target = (await this.#shared.isGrowing())
      ? sharedBatchTable
      : homeBatchTable(namespaceId);
    for (const table of this.tablesOf(namespaceId))
      if (table !== target && (await numberIn(table)) === undefined) return undefined;
    if (this.canReplace && target !== sharedBatchTable) {
      return this.route({ namespaceId, table: target }, (shard, routed) =>
        this.#service.call(shard, "numberToReplace", routed, batch),
      );
    }
    const number = await numberIn(target);
    return number === undefined ? undefined : { number };
  }

  /** Returns undefined unless the batch is on its home, has a join, and all nodes can replace it. */
  async findReplaceable({ namespaceId, id }: BatchName): Promise<ReplaceableBatch | undefined> {
    if (!this.canReplace) return undefined;
    const batch = await this.route(
      { namespaceId, table: homeBatchTable(namespaceId) },
      (shard, routed) => this.#service.call(shard, "find", routed, { namespaceId, id }),
    );
    if (batch === undefined) return undefined;
    const ask = (shard: number) => this.#service.call(shard, "readJoin", batch);
    const state = await this.#onShardOfJoin(batch, ask);
    return state && { batch, ...state };
  }

  get canReplace(): boolean {
    return this.#deps.links.supports("replacedBatches");
  }

  /** Waits while the table's shard restarts, or the table moves. */
  async whenAvailable(ref: BatchTableRef): Promise<void> {
    await this.route(ref, async (shard, routed) => {
      if (ref.table !== sharedBatchTable) await this.#service.call(shard, "arrived", routed);
    });
  }

  async route<T>(
    ref: BatchTableRef,
    call: (shard: number, routed: RoutedBatchTable) => Promise<T>,
  ): Promise<T> {
    const { links, host } = this.#deps;
    let version = 0;
    const attempt = async (): Promise<T> => {
      await links.whenUp(this.shardOf(ref.table));
      ({ version } = host.routes.map);
      return call(this.shardOf(ref.table), { ...ref, version });
    };
    const afterMove = async (): Promise<boolean> => {
      await host.routes.whenVersion(version + 1);
      return host.routes.map.version > version;
    };
    return repeatCall(this.#deps, attempt, { isRead: true, afterMove });
  }

  async serve<T>(routed: RoutedBatchTable, read: () => T): Promise<T> {
    await this.#whenArrived(routed);
    await this.#whenUnlocked(routed.table);
    // A transaction releases its locks before its last record is durable. If that write fails, the
    // durable rows are still valid.
    await this.#deps.shard.tipDurable().catch(() => {});
    this.#checkOwned(routed);
    return read();
  }

  catchUp({ namespaceId, table }: BatchTableRef): Promise<void> {
    const { places, outboxes } = this.#deps;
    const topics = places.lastKnownIn(namespaceId).filter((topic) => !isUnassignedTopic(topic));
    return outboxes.catchUp([...topicsByShard(topics).keys()], this.shardOf(table));
  }

  async #numberHere(
    routed: RoutedBatchTable,
    batch: WantedBatch,
    gone?: BatchRow,
  ): Promise<NewBatchNumber | undefined> {
    const { shard, model } = this.#deps;
    const { table, namespaceId } = routed;
    await this.#whenUnlocked(batchRowKeys.name(table, batch));
    this.#checkOwned(routed);
    const stored = findBatch(shard.tip, batch, [table]);
    const replaces = stored?.number === gone?.number ? gone?.number : undefined;
    if (batch.isReplacement !== true && replaces === undefined && isBatchStarted(batch, stored)) {
      // The caller reports success without writing anything.
      await shard.tipDurable();
      return undefined;
    }
    const { batches } = model.results;
    if (table === sharedBatchTable) return { number: batches.newSharedNumber(shard.tip) };
    return { number: batches.newNumber(shard.tip, namespaceId, shard.now), replaces };
  }

  /** Waits until the table has arrived, and returns the batch that has the id but no join. */
  async #findIfJoinIsGone(
    routed: RoutedBatchTable,
    batch: WantedBatch,
  ): Promise<BatchRow | undefined> {
    const { shard, links } = this.#deps;
    await this.#whenArrived(routed);
    if (batch.isReplacement === true || !links.supports("homeBatches")) return undefined;
    const stored = findBatch(shard.tip, batch, [routed.table]);
    if (stored === undefined || stored.isJoinGone === true) return undefined;
    const ask = (target: number) => this.#service.call(target, "isJoinKnown", joinOf(stored));
    return (await this.#onShardOfJoin(stored, ask)) ? undefined : stored;
  }

  async #freeId(routed: RoutedBatchTable, stored: BatchRow): Promise<void> {
    const { shard, model } = this.#deps;
    // The calling transaction may be the one that delays all writers.
    await shard.executeNow((tx) => {
      this.#checkOwned(routed);
      // Children may have ended meanwhile, or another call may have deleted the batch.
      const current = readJsonRow<BatchRow>(tx, batchRowKeys.batch(stored));
      if (current !== undefined) model.results.batches.maintenance.freeId(tx, current);
    });
  }

  #onShardOfJoin<T>(
    { namespaceId, join }: BatchJoin,
    read: (shard: number) => Promise<T>,
  ): Promise<T> {
    const { links, places, clock } = this.#deps;
    const attempt = async (): Promise<T> => {
      const target = shardOfPartition(places.find(namespaceId, join.topic));
      await links.whenUp(target);
      return read(target);
    };
    const afterMove = () => sleep(clock, REPEAT_MS).then(() => true);
    return repeatCall(this.#deps, attempt, { isRead: true, afterMove });
  }

  async #findHere(routed: RoutedBatchTable, name: BatchName): Promise<BatchJoin | undefined> {
    await this.#whenArrived(routed);
    this.#checkOwned(routed);
    const stored = findBatch(this.#deps.shard.tip, name, [routed.table]);
    return stored === undefined || stored.isJoinGone === true ? undefined : joinOf(stored);
  }

  /** It does not wait for locks, because the asking transaction may hold them. */
  #readJoinHere(batch: BatchJoin): JoinState | undefined {
    const { namespaceId, join } = batch;
    const { shard, model } = this.#deps;
    const topic = model.catalog.find(topicRef(namespaceId, join.topic));
    if (topic === undefined || topic.isDivided) return undefined;
    if (!topic.isWhole) throw topicMovedError(join.topic);
    const found = model.results.find(shard.tip, topic, join.id);
    if (found === undefined) return undefined;
    const { partition, offset } = found.place;
    const { bytes, start, end, createdAt } = must(findStoredEvent(shard.tip, partition, offset));
    const stored = { partition: partition.number, offset, createdAt };
    const { meta } = decodeEvent({ ...stored, bytes: bytes.subarray(start, end) });
    return { meta, isUnfinished: isUnfinished(found.value.state) };
  }

  async #isJoinKnownHere(batch: BatchJoin): Promise<boolean> {
    const { shard, model } = this.#deps;
    const read = () => model.results.batches.maintenance.isJoinKnownHere(shard.tip, batch);
    let isKnown = read();
    // The batch's transaction may have finished on its home, and still be prepared here.
    if (isKnown === false) isKnown = await this.#whenJoinIsUnlocked(batch, read);
    if (isKnown === undefined) throw topicMovedError(batch.join.topic);
    await shard.tipDurable();
    return isKnown;
  }

  /** The wait is limited, because the asking transaction may hold locks that the other one needs. */
  async #whenJoinIsUnlocked<T>({ namespaceId, join }: BatchJoin, read: () => T): Promise<T> {
    const { model, host, clock } = this.#deps;
    const topic = model.catalog.find(topicRef(namespaceId, join.topic));
    const event = new DocumentReadWriteSet();
    if (topic !== undefined) event.reads.put(eventLockName(topic.id, join.id));
    let timer: Timer | undefined;
    const timeout = new Promise<never>((_resolve, reject) => {
      const abort = () => reject(transactionAbortedError("the join of its batch is locked"));
      timer = clock.after(JOIN_LOCK_WAIT_MS, abort);
    });
    try {
      return await Promise.race([host.held.whenFree(event, read), timeout]);
    } finally {
      timer?.cancel();
    }
  }

  async #whenArrived({ namespaceId, table, version }: RoutedBatchTable): Promise<void> {
    if (table === sharedBatchTable) return;
    await this.#deps.host.routes.whenVersion(version);
    await this.#deps.maps.fetch(namespaceId);
  }

  async #whenUnlocked(prefix: Key): Promise<void> {
    const rows = new DocumentReadWriteSet();
    rows.reads.deleteRange(prefix, prefixUpperBound(prefix));
    await this.#deps.host.held.whenFree(rows, () => {});
  }

  #checkOwned({ table }: BatchTableRef): void {
    if (!this.#deps.model.results.outbox.ownsTable(table)) throw outdatedSlotMapError();
  }
}

function joinOf({ namespaceId, id, number, join }: BatchRow): BatchJoin {
  return { namespaceId, id, number, join };
}
