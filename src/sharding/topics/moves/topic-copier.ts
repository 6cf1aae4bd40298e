/**
 * Implements the source and target sides of a topic move, which topic-mover.ts controls.
 *
 * The target's copy of a topic is unused until the meta shard commits the move: it is either a
 * closed topic, or rows of partitions that an open topic does not own. keep() ends every move,
 * successful or not. It opens the topics that the shard should have, and removes the rest.
 */
import { isDeepStrictEqual } from "node:util";
import { CronosError } from "../../../base/errors.ts";
import { encodeKeyU32, readKeyU16 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { survivesTopicMove } from "../../../models/events/topic-lifecycle.ts";
import { preloadTopic } from "../../../models/events/preloaded-topic.ts";
import type { PreloadedTopic } from "../../../models/events/preloaded-topic.ts";
import type { GroupRow } from "../../../models/events/groups/group.ts";
import type { TopicRef } from "../../../models/events/messages/topic-ref.ts";
import { EventBlock } from "../../../models/events/topics/block.ts";
import { deleteTopicRows } from "../../../models/events/topics/catalog.ts";
import { deletePartitionsExcept } from "../../../models/events/topics/divided-rows.ts";
import {
  firstOffsetFromBlockKey,
  allBlocksPrefix,
  deliveryIdSecretKey,
  groupRowKey,
  nameFromGroupRowKey,
  groupsPrefix,
  encodeJsonRowValue,
  prefixUpperBound,
  decodeJsonRowValue,
  schedulesPrefix,
  webhookPrefix,
} from "../../../models/events/topics/rows.ts";
import { topicMovedError, Topic } from "../../../models/events/topics/topic.ts";
import type { TopicRow } from "../../../models/events/topics/topic.ts";
import { sleep } from "../../../ports/sleep.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { readShardIdentity } from "../../../engine/layout/rows.ts";
import type { ShardIdentity } from "../../../engine/layout/rows.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import type { TopicCallGate } from "../routing/topic-call-gate.ts";
import { RowMover } from "../../moves/row-mover.ts";
import type { CopyProgress, CopiedRowBatch } from "../../moves/row-sender.ts";
import { selectMovingTopicRows } from "./moving-topic.ts";
import type { MovingTopic } from "./moving-topic.ts";

/**
 * How long a move waits for consumers to acknowledge the deliveries that cannot survive it and
 * would have to be revoked.
 */
const QUIET_MS_MAX = 1_000;
const QUIET_POLL_MS = 5;
/**
 * Each shard has its own range of group ids, which makes them unique across shards. The meta shard
 * uses the ids below this value.
 */
const GROUP_IDS_FROM = 2 ** 31;
const GROUP_IDS_PER_SHARD = 2 ** 25;

/** The data with which a shard creates a topic of which it has no partition yet. */
export interface TopicCreationData {
  readonly ref: TopicRef;
  readonly row: TopicRow;
  /** The secret key with which delivery ids are verified. All shards share it. */
  readonly key: Buffer;
}

/** A topic, or the partitions of a topic, that a shard should have. */
export interface TopicAssignment extends Pick<TopicRow, "id" | "homes" | "held" | "keyless"> {
  /** The data for creating the topic, in case the shard has missed create(). */
  readonly ifMissing?: TopicCreationData;
}

type NamedGroups = ReadonlyMap<string, GroupRow>;

export interface TopicCopyCalls {
  /** Creates a new, empty topic on this shard and starts serving it. */
  create(topic: TopicCreationData): void;
  /** Makes this shard the source of a move. */
  send(moving: MovingTopic): void;
  groups(topicId: number): NamedGroups;
  /** Also suspends the bindings to buckets. Release 0.2.0 calls it by this name. */
  suspendWebhooks(topicId: number): void;
  /**
   * Stops new deliveries, on the source or a target. Returns false if deliveries that cannot
   * survive the move are still unacknowledged, or a client of this process replays the topic.
   */
  quiet(topicId: number): boolean;
  /**
   * Stops serving the topic on this shard. Returns the ms left to acknowledge each outstanding
   * delivery, by delivery id. See TopicLifecycle.closeTopic().
   */
  close(topicId: number): ReadonlyMap<string, number>;
  /** Makes this shard the target of a move, and begins the copy. */
  receive(source: number, moving: MovingTopic, topic: TopicCreationData | undefined): void;
  /**
   * Copies the next batch of the topic's rows from `source`. `isFinal` is set once the source has
   * stopped serving the topic.
   */
  pull(source: number, isFinal: boolean): CopyProgress & { readonly state: TopicRow };
  /**
   * Adds the consumer groups that the target shard lacks. A move of only some partitions does not
   * copy groups, so it calls this after close().
   */
  addGroups(topicId: number, groups: NamedGroups): void;
  /** Prepares to open the topic again, after a move has failed that had closed it here. */
  prepareToReopen(topicId: number): void;
  /**
   * Restores the time left to acknowledge each delivery, as returned by close(), once the topic is
   * served again.
   */
  giveTimes(times: ReadonlyMap<string, number>): void;
  /**
   * Makes the shard keep exactly the `topics` that the meta shard has durably assigned to it. The
   * topic `moving` is left unchanged.
   */
  keep(whose: ShardIdentity, topics: readonly TopicAssignment[], moving: number | undefined): void;
}

export class TopicCopier {
  readonly service: ShardRpcClient<TopicCopyCalls>;
  readonly #deps: TopicRoutingDependencies;
  readonly #rows: RowMover<MovingTopic, TopicRow>;
  /** Whether this shard is sending only some partitions of a topic. */
  #sendsPartitions = false;
  /** Whether it has other partitions, and so opens the topic again after sending. */
  #keepsPartitions = false;
  /**
   * The id of the topic that is moving to or from this shard. Its event ids are already in the
   * deduplication index, which needs no rebuild when the topic is served again.
   */
  #moving: number | undefined;
  /** The state of the topic that a move has closed, read after its last change. */
  #preloaded: PreloadedTopic | undefined;
  /** Counts the calls of #discardPreloaded(), each of which also ends a preload in progress. */
  #discards = 0;
  /** The topic whose deliveries were stopped. */
  #quiesced: Topic | undefined;

  constructor(deps: TopicRoutingDependencies, { readers }: Pick<TopicCallGate, "readers">) {
    const { links, shard, model } = deps;
    this.#deps = deps;
    this.#preloaded = model.lifecycle.closedAtStart;
    model.lifecycle.closedAtStart = undefined;
    if (links.own !== META_SHARD) {
      model.catalog.firstGroupId = GROUP_IDS_FROM + links.own * GROUP_IDS_PER_SHARD;
    }
    this.#rows = new RowMover<MovingTopic, TopicRow>(deps, {
      name: "topic rows",
      interrupted,
      rowsOf: ({ topicId, part }) =>
        selectMovingTopicRows({ topicId: this.#topic(topicId).id, part }),
      stateOf: ({ topicId }) => this.#topic(topicId).row,
      lastWrite: async ({ topicId }) => {
        await shard.tipDurable();
        if (this.#keepsPartitions) await this.#preload(topicId);
      },
      store: (tx, row) => this.#storeRow(tx, row),
      rebuild: (piece, row) => this.#indexIds(piece, row),
    });
    // Interrupt the move if this shard rolls back its state, because it may then serve the topic
    // again although the move had stopped that.
    shard.attach({ rebuild: () => this.#interrupt() });
    links.onDown((other) => other === META_SHARD && this.#loseMetaShard());
    this.service = links.offer<TopicCopyCalls>("topic copies", {
      create: (_from, topic) => {
        this.#create(topic);
        return shard.tipDurable();
      },
      send: (_from, moving) => this.#send(moving),
      groups: (_from, topicId) => groupsIn(shard.tip, this.#topic(topicId).id),
      addGroups: (_from, topicId, groups) => this.#addGroups(topicId, groups),
      suspendWebhooks: async (_from, topicId) => {
        const { id } = this.#topic(topicId);
        await Promise.all([deps.webhooks.suspend(id), deps.bindings.suspend(id)]);
      },
      quiet: async (_from, topicId) => (await this.#quiesce(topicId)) && !readers.has(topicId),
      close: (_from, topicId) => {
        const close = () => this.#close(topicId);
        const held = deps.heldTopics;
        return held?.isIdle === false ? held.whenFree([topicId], close) : close();
      },
      receive: (...[, source, moving, topic]) => this.#receive(source, moving, topic),
      pull: (_from, source, isFinal) => this.#pull(source, isFinal),
      prepareToReopen: (_from, topicId) => this.#prepareToReopen(topicId),
      giveTimes: (_from, times) => times.forEach((ms, id) => model.responses.giveTime(id, ms)),
      keep: (...[, whose, topics, moving]) => {
        // Ignore the call if this process's data directory belongs to another shard or database.
        // Such a directory is about to be refused, and must not be modified.
        const isMeant = isDeepStrictEqual(readShardIdentity(shard.tip), whose);
        return isMeant ? this.#keep(topics, moving) : undefined;
      },
    });
  }

  /**
   * Makes this shard serve exactly the partitions that `kept` assigns to it, and deletes the rows
   * of the others. The topic's rows must already be on this shard.
   */
  settle(topic: Topic, kept: TopicAssignment, row: TopicRow = topic.row): void {
    const { model, shard, links } = this.#deps;
    const { homes, held } = kept;
    if (topic.away === undefined && String(topic.held) === String(held)) {
      if (held === undefined) return;
      return shard.run((tx) => {
        tx.useReserve();
        deletePartitionsExcept(tx, topic.id, held);
        if (String(topic.homes) !== String(homes)) model.catalog.setHomes(tx, topic, homes);
      });
    }
    if (topic.away === undefined) model.lifecycle.closeTopic(topic, links.own);
    const keyless = row.keyless === true && kept.keyless === true;
    return this.#open(topic, { ...row, homes, held, keyless });
  }

  #open(topic: Topic, row: TopicRow): void {
    const { model, shard } = this.#deps;
    const { catalog, groups } = model;
    const hasIds = this.#moving === topic.id;
    const preloaded = this.#preloaded?.topicId === topic.id ? this.#preloaded : undefined;
    if (hasIds || preloaded !== undefined) this.#discardPreloaded();
    model.lifecycle.openTopic(topic.ref, row, { hasIds, preloaded });
    // Advance this shard's group id counter past the topic's groups, so that no id is reused. A
    // removed shard with the same number may have allocated them from the same range.
    const first = catalog.firstGroupId ?? Infinity;
    for (const { id } of groups.of(catalog.get(topic.ref)).values()) {
      if (id < first || id >= first + GROUP_IDS_PER_SHARD) continue;
      shard.run((tx) => catalog.skipGroupIds(tx, id + 1));
    }
  }

  /** Ends this shard's role as the source or target of a move, and resumes deliveries. */
  end(): void {
    const topic = this.#quiesced;
    const { groups, dispatcher } = this.#deps.model;
    this.#interrupt();
    this.#deps.webhooks.resume();
    this.#deps.bindings.resume();
    this.#quiesced = undefined;
    if (topic === undefined) return;
    topic.isLeaving = false;
    for (const group of groups.of(topic).values()) dispatcher.requestPump(group);
  }

  #interrupt(): void {
    this.#rows.end();
    this.#moving = undefined;
    this.#sendsPartitions = this.#keepsPartitions = false;
    this.#discardPreloaded();
  }

  /**
   * The meta shard may assign the closed topic to this shard as soon as it returns, so the topic is
   * read meanwhile. If that fails or has not ended, keep() reads it in one step.
   */
  #loseMetaShard(): void {
    const topicId = this.#moving;
    this.#interrupt();
    if (topicId !== undefined) this.#preloadClosed(topicId).catch(() => {});
  }

  async #pull(
    source: number,
    isFinal: boolean,
  ): Promise<CopyProgress & { readonly state: TopicRow }> {
    const copy = this.#rows.copyFrom(source);
    if (copy === undefined) throw interrupted();
    const progress = await this.#rows.pull(copy, { isFinal });
    const { topicId, part } = copy.what;
    // A move of only some partitions ends with #addGroups(), which preloads instead.
    if (isFinal && progress.isLast && part === undefined) await this.#preload(topicId);
    return progress;
  }

  /** Reads the closed topic in slices now, because keep() must open it in one step. */
  async #preload(topicId: number): Promise<void> {
    await this.#preloadClosed(this.#topic(topicId).id);
  }

  async #preloadClosed(topicId: number): Promise<void> {
    const discards = this.#discards;
    const check = (): void => {
      // The meta shard has no link to itself whose loss would interrupt the move when it closes.
      if (this.#discards !== discards || this.#deps.links.isClosed) throw interrupted();
      if (this.#deps.model.catalog.byId(topicId)?.away === undefined) throw interrupted();
    };
    check();
    const preloaded = await preloadTopic(this.#deps, topicId, check);
    check();
    this.#preloaded = preloaded;
  }

  async #prepareToReopen(topicId: number): Promise<void> {
    // A batch that is still in flight must not change the rows.
    this.#rows.end();
    this.#discardPreloaded();
    await this.#preload(topicId);
  }

  #discardPreloaded(): void {
    this.#preloaded = undefined;
    this.#discards++;
  }

  #topic(topicId: number): Topic {
    const topic = this.#deps.model.catalog.byId(topicId);
    if (topic === undefined || this.#moving !== topicId) throw interrupted();
    return topic;
  }

  #send({ topicId, part }: MovingTopic): void {
    this.#moving = topicId;
    this.#sendsPartitions = part !== undefined;
    this.#keepsPartitions = part?.isLast === false;
    this.#discardPreloaded();
    this.#checkDivisible(this.#topic(topicId));
  }

  #checkDivisible(topic: Topic): void {
    if (topic.away !== undefined) throw topicMovedError(topic.name);
    const why = this.#sendsPartitions ? topicIndivisibleReason(this.#deps, topic) : undefined;
    if (why === undefined) return;
    throw new CronosError("INVALID_ARGUMENT", `Its partitions must stay together: ${why}`);
  }

  async #quiesce(topicId: number): Promise<boolean> {
    const { model, clock } = this.#deps;
    const topic = (this.#quiesced = this.#topic(topicId));
    topic.isLeaving = true;
    const isQuiet = (): boolean => {
      const out = [...model.dispatcher.open];
      return out.every((delivery) => delivery.group.topic !== topic || survivesTopicMove(delivery));
    };
    const until = clock.monotonic() + QUIET_MS_MAX;
    while (!isQuiet() && clock.monotonic() < until) await sleep(clock, QUIET_POLL_MS);
    return isQuiet();
  }

  #close(topicId: number): ReadonlyMap<string, number> {
    const { model, links } = this.#deps;
    const topic = this.#topic(topicId);
    this.#checkDivisible(topic);
    return model.lifecycle.closeTopic(topic, links.own);
  }

  async #receive(
    source: number,
    moving: MovingTopic,
    topic: TopicCreationData | undefined,
  ): Promise<void> {
    this.#moving = moving.topicId;
    this.#discardPreloaded();
    await this.#rows.begin(source, moving, async () => {
      await (topic === undefined ? this.#clearOthers(moving.topicId) : this.#addClosed(topic));
      await this.#deps.links.whenUp(source);
    });
  }

  #create({ ref, row, key }: TopicCreationData): void {
    const { model, shard } = this.#deps;
    if (model.catalog.byId(row.id) !== undefined) return;
    shard.run((tx) => {
      tx.useReserve();
      model.catalog.remove(tx, ref);
      tx.put(deliveryIdSecretKey, key);
    });
    model.dispatcher.open.key = Buffer.from(key);
    model.lifecycle.openTopic(ref, row, { hasIds: true });
    model.catalog.get(ref).hasArrived = false;
    this.#deps.bindings.reconcileSoon();
  }

  async #addClosed({ ref, row, key }: TopicCreationData): Promise<void> {
    const { model, links } = this.#deps;
    const { catalog, dispatcher } = model;
    await this.#execute((tx) => {
      deleteTopicRows(tx, row.id);
      if (links.own === META_SHARD) return;
      catalog.remove(tx, ref);
      catalog.replace(tx, ref, { ...row, away: links.own, homes: undefined, held: undefined });
      tx.put(deliveryIdSecretKey, key);
    });
    dispatcher.open.key = Buffer.from(key);
  }

  /** Removes the rows of partitions that this shard does not hold. */
  #clearOthers(topicId: number): Promise<void> {
    return this.#execute((tx) => {
      const { held, away, name } = this.#topic(topicId);
      if (held === undefined || away !== undefined) throw topicMovedError(name);
      deletePartitionsExcept(tx, topicId, held);
    });
  }

  async #addGroups(topicId: number, groups: NamedGroups): Promise<void> {
    await this.#execute((tx) => {
      const own = groupsIn(tx, this.#topic(topicId).id);
      for (const [name, row] of groups) {
        if (!own.has(name)) tx.put(groupRowKey(topicId, name), encodeJsonRowValue(row));
      }
    });
    await this.#preload(topicId);
  }

  #storeRow(tx: Transaction, row: TopicRow): void {
    const { model, links } = this.#deps;
    const { ref, held } = this.#topic(row.id);
    if (links.own === META_SHARD || held !== undefined) return;
    model.catalog.replace(tx, ref, { ...row, homes: undefined, held: undefined, away: links.own });
  }

  #indexIds({ rows }: CopiedRowBatch, row: TopicRow): void {
    const { model, shard } = this.#deps;
    const whole = { ...row, homes: undefined, held: undefined, away: undefined };
    const copy = new Topic(this.#topic(row.id).ref, whole);
    const blocks = allBlocksPrefix + encodeKeyU32(row.id);
    for (const [key, value] of rows) {
      if (value === undefined || !key.startsWith(blocks)) continue;
      const partition = copy.partition(readKeyU16(key, blocks.length));
      const block = new EventBlock(value, firstOffsetFromBlockKey(key));
      model.dedup.indexMovedBlock(shard.tip, copy, { partition, block });
    }
  }

  async #execute(operation: (tx: Transaction) => void): Promise<void> {
    await this.#deps.shard.backpressure();
    await this.#deps.shard.execute(operation);
  }

  /**
   * Starts serving the assigned `topics` and removes all others, except `moving`. It does so
   * synchronously, because the next message on the link may be a call for one of them.
   */
  #keep(topics: readonly TopicAssignment[], moving: number | undefined): Promise<void> {
    const { model, shard } = this.#deps;
    const byId = new Map(topics.map((each) => [each.id, each]));
    for (const topic of Array.from(model.catalog.topics())) {
      if (topic.id === moving) continue;
      const kept = byId.get(topic.id);
      if (kept === undefined) shard.run((tx) => model.catalog.remove(tx, topic.ref));
      else this.settle(topic, kept);
    }
    for (const { ifMissing } of topics) if (ifMissing !== undefined) this.#create(ifMissing);
    // End this shard's role in a move, unless the meta shard is still running that move. Losing the
    // link to the meta shard clears `#moving`, so the role always ends after a reconnect.
    if (moving === undefined || moving !== this.#moving) this.end();
    return shard.tipDurable();
  }
}

/**
 * Returns the reason why a topic cannot be divided, if any. Each feature that prevents it would
 * need round trips between its shards.
 */
export function topicIndivisibleReason(
  { model, shard, bindings }: TopicRoutingDependencies,
  topic: Topic,
): string | undefined {
  const has = (prefix: Key): boolean => {
    return [...shard.tip.range(prefix, prefixUpperBound(prefix), { limit: 1 })].length > 0;
  };
  if (has(schedulesPrefix(topic.id))) return "it has schedules";
  if (has(webhookPrefix + encodeKeyU32(topic.id))) return "it has a webhook";
  if (topic.isWhole && bindings.reads(topic.id)) return "it has a binding";
  if (topic.jobs.hasRunRows === true) return "it has workflow runs or output streams";
  if (topic.jobs.hasBatches === true) return "it takes part in batches";
  if (topic.priorities.length > 0) return "its events have priorities";
  const limited = [...model.groups.of(topic).values()].find(({ isLimited }) => isLimited);
  return limited && `its group ${limited.name} has limits`;
}

function groupsIn(view: ReadView, topicId: number): NamedGroups {
  const rows = view.range(groupsPrefix(topicId), prefixUpperBound(groupsPrefix(topicId)));
  return new Map(
    Array.from(rows, ([key, row]) => [nameFromGroupRowKey(key), decodeJsonRowValue<GroupRow>(row)]),
  );
}

function interrupted(): CronosError {
  return new CronosError("UNAVAILABLE", "A process has ended meanwhile, or the topic was deleted");
}
