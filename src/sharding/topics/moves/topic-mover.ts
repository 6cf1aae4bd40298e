/**
 * Moves a topic, or some of its partitions, to another shard while it is in use. It runs on the
 * meta shard, one move at a time, with the steps in run-move.ts.
 *
 * The hold() step stops the topic's deliveries, pauses its calls, closes it, and copies its last
 * changes. A target that already has other partitions closes the topic too.
 *
 * A move commits by updating the topic's row on the meta shard. Until then the source owns the
 * topic, and a failed or interrupted move leaves only a closed copy, which is removed.
 */
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { deleteTopicRows } from "../../../models/events/topics/catalog.ts";
import type { Topic, TopicRow } from "../../../models/events/topics/topic.ts";
import { databaseId } from "../../../engine/common/database-id.ts";
import { awaitWithTimeout } from "../../../ports/sleep.ts";
import type { RetryingTaskRunner } from "../../links/retrying-task-runner.ts";
import { runDataMove } from "../../moves/run-move.ts";
import { isRemoteTopic } from "../routing/topic-location-directory.ts";
import type { TopicLocationDirectory } from "../routing/topic-location-directory.ts";
import type { TopicAssignment, TopicCreationData, TopicCopier } from "./topic-copier.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import {
  topicsByShard,
  shardOfEachPartition,
  partitionsOnShard,
  copyTopicLocation,
  shardsOfTopic,
} from "../routing/topic-location.ts";
import type { TopicCallGate } from "../routing/topic-call-gate.ts";

/** How long an optional move and a required move wait for calls in progress. */
const DRAIN_MS = { optional: 500, needed: 10_000 } as const;

export interface TopicMoveTask {
  readonly topicId: number;
  readonly to: number;
  /** The partitions to move. If it is omitted, the whole topic moves. */
  readonly partitions?: readonly number[] | undefined;
  /** Whether the move is required, and so proceeds even if it interrupts consumers. */
  readonly isNeeded: boolean;
  /** Throws if the move should be cancelled. */
  readonly check: () => void;
}

/** The part of a move that has one source shard. */
interface SourceMove extends TopicMoveTask {
  readonly from: number;
  readonly moving: readonly number[];
  /** The shard of every partition after this part of the move. */
  readonly homes: readonly number[];
  /** Whether the target already has other partitions of the topic. */
  readonly joinsOthers: boolean;
}

export interface MovedTopic {
  readonly topic: string;
  /** The partitions that moved. It is absent if the whole topic moved. */
  readonly partitions?: readonly number[];
  readonly to: number;
}

export interface TopicMoverDependencies extends TopicRoutingDependencies {
  readonly tasks: RetryingTaskRunner;
  readonly routes: TopicCallGate;
  readonly places: TopicLocationDirectory;
  readonly copies: TopicCopier;
}

export class TopicMover {
  onMoved: (moved: MovedTopic) => void = () => {};
  readonly #deps: TopicMoverDependencies;
  #last: Promise<unknown> = Promise.resolve();
  #moving: number | undefined;
  /**
   * The ms left to acknowledge each outstanding delivery, by delivery id. It is saved when a move
   * stops the topic, and restored afterwards.
   */
  readonly #times = new Map<string, number>();
  /** Shards that have confirmed, over their present link, that they have all their topics. */
  readonly #complete = new Set<number>();
  /** The removed topics of other shards for which #reportRemoved() has not begun. */
  readonly #removedIds: number[] = [];
  /** The number of required moves that are queued or running. */
  #needed = 0;

  constructor(deps: TopicMoverDependencies) {
    const { model, links, routes, places } = deps;
    this.#deps = deps;
    // Tidying up any topic discards what the start has read of a closed one, so that one is first.
    const isClosed = (topic: Topic): number => Number(topic.away === META_SHARD);
    for (const topic of Array.from(model.catalog.topics()).sort(
      (a, b) => isClosed(b) - isClosed(a),
    )) {
      if (isRemoteTopic(topic)) routes.remoteTopics.set(topic.id, copyTopicLocation(topic));
      if (!topic.isWhole) void this.#tidyUp(topic.id);
    }
    links.onUp((other) => void this.#sendTopics(other));
    links.onDown((other) => this.#complete.delete(other));
    model.onTopicRemoved = ({ id }) => {
      places.changed(id);
      if (!routes.remoteTopics.has(id)) return;
      // The topics of one operation are reported together, because a shard receives its whole list.
      if (this.#removedIds.push(id) === 1) void Promise.resolve().then(() => this.#reportRemoved());
    };
  }

  /**
   * Queues a move. Resolves when the topic is on the target or no longer exists, and rejects if the
   * move fails.
   */
  move(move: TopicMoveTask): Promise<void> {
    const check = (): void => {
      // An optional move yields to a required move, which a transaction may be waiting for.
      if (!move.isNeeded && this.#needed > 0) throw inUse();
      move.check();
    };
    const done = this.#last.then(() => this.#move({ ...move, check }));
    this.#needed += Number(move.isNeeded);
    this.#last = done.catch(() => {}).then(() => (this.#needed -= Number(move.isNeeded)));
    return done;
  }

  /** Resolves when all moves that have been requested so far have finished. */
  async idle(): Promise<void> {
    await Promise.all([this.#last, ...this.#deps.routes.creating.values()]);
  }

  /**
   * Creates a new topic on shard `to`, to which the catalog already assigns it. If the call is
   * lost, that shard creates the topic when it next receives its list of topics in keep().
   */
  createOn(to: number, topicId: number): void {
    const { model, shard, routes, places, copies } = this.#deps;
    const created = model.catalog.byId(topicId);
    const create = async (): Promise<void> => {
      await shard.tipDurable().catch(() => {});
      if (created === undefined || model.catalog.byId(topicId) !== created) return;
      routes.remoteTopics.set(topicId, copyTopicLocation(created));
      await copies.service.call(to, "create", this.#asNew(created)).catch(() => {
        this.#complete.delete(to);
        return this.#sendTopics(to);
      });
      places.changed(topicId);
    };
    routes.creating.set(
      topicId,
      create().finally(() => routes.creating.delete(topicId)),
    );
  }

  #asNew({ ref, row }: Topic): TopicCreationData {
    return { ref, row, key: this.#deps.model.dispatcher.open.key };
  }

  async #move(move: TopicMoveTask): Promise<void> {
    await this.#deps.routes.creating.get(move.topicId);
    for (;;) {
      const topic = this.#deps.model.catalog.byId(move.topicId);
      if (topic === undefined) return;
      const before = shardOfEachPartition(topic);
      const wanted = new Set(move.partitions ?? before.keys());
      const from = before.find((home, partition) => home !== move.to && wanted.has(partition));
      if (from === undefined) return;
      const homes = before.map((home, at) => (home === from && wanted.has(at) ? move.to : home));
      const moving = partitionsOnShard(before, from).filter((partition) => wanted.has(partition));
      const joinsOthers = shardsOfTopic(topic).includes(move.to);
      await this.#moveFromSource(topic, { ...move, from, moving, homes, joinsOthers });
      if (this.#deps.links.isClosed) return;
    }
  }

  #moveFromSource(topic: Topic, sourceMove: SourceMove): Promise<void> {
    const { topicId, from, to, moving } = sourceMove;
    sourceMove.check();
    this.#moving = topicId;
    const closing = sourceMove.joinsOthers ? [from, to] : [from];
    let isUndecided = false;
    return runDataMove(this.#deps, {
      begin: () => this.#begin(topic, sourceMove),
      copy: async () => {
        const { isScanned, isOutrun } = await this.#pull(sourceMove, false);
        if (!isScanned) this.#deps.places.hold(isOutrun ? [topicId, "publishes"] : undefined);
        return isScanned;
      },
      hold: async () => {
        const { links, copies } = this.#deps;
        const mayPost = links.shardSupports(from, "topicRouting");
        if (mayPost) await copies.service.call(from, "suspendWebhooks", topicId);
        isUndecided = true;
        await this.#close(closing, sourceMove);
        return this.#copyRest(sourceMove);
      },
      switchTo: async (row) => {
        isUndecided = false;
        await this.#commit(sourceMove, row);
        this.onMoved({
          topic: topic.name,
          ...(isWhole(sourceMove) ? {} : { partitions: moving }),
          to,
        });
      },
      settle: async () => {
        if (isUndecided) await this.#prepareToReopen(closing, topicId);
        this.#moving = undefined;
        await Promise.all([this.#tidyUp(topicId), this.#sendTopics(from), this.#sendTopics(to)]);
        await this.#resume(sourceMove);
      },
    });
  }

  /** A shard on which this fails reads the topic in one step, or has not closed it. */
  async #prepareToReopen(shards: readonly number[], topicId: number): Promise<void> {
    const { links, copies } = this.#deps;
    const able = shards.filter((each) => links.shardSupports(each, "preloadAfterFailure"));
    await Promise.allSettled(able.map((at) => copies.service.call(at, "prepareToReopen", topicId)));
  }

  /**
   * Resumes the topic's paused calls. Consumers resubscribe first, so that waiting acknowledgements
   * find their deliveries.
   */
  async #resume({ from, to }: SourceMove): Promise<void> {
    const { clock, places, copies } = this.#deps;
    const times = new Map(this.#times);
    this.#times.clear();
    await awaitWithTimeout(clock, DRAIN_MS.needed, places.rejoined([from, to]));
    if (times.size > 0)
      for (const each of [from, to]) copies.service.notify(each, "giveTimes", times);
    places.hold(undefined);
  }

  async #begin(topic: Topic, sourceMove: SourceMove): Promise<void> {
    const { service } = this.#deps.copies;
    const { topicId, from, to, homes, moving: partitions, joinsOthers } = sourceMove;
    const part = isWhole(sourceMove) ? undefined : { partitions, isLast: !homes.includes(from) };
    await service.call(from, "send", { topicId, part });
    const added = this.#asNew(topic);
    await service.call(to, "receive", from, { topicId, part }, joinsOthers ? undefined : added);
  }

  #pull({ from, to, check }: SourceMove, isFinal: boolean) {
    check();
    return this.#deps.copies.service.call(to, "pull", from, isFinal);
  }

  /**
   * Copies the remaining data after the source has stopped serving the topic. Resolves with the
   * topic's catalog row when the target has everything.
   */
  async #copyRest(sourceMove: SourceMove): Promise<TopicRow> {
    const { topicId, from, to } = sourceMove;
    const { service } = this.#deps.copies;
    let piece = await this.#pull(sourceMove, true);
    while (!piece.isLast) piece = await this.#pull(sourceMove, true);
    if (!isWhole(sourceMove)) {
      await service.call(to, "addGroups", topicId, await service.call(from, "groups", topicId));
    }
    sourceMove.check();
    return piece.state;
  }

  async #close(shards: readonly number[], { topicId, isNeeded, check }: SourceMove): Promise<void> {
    const { clock, routes, places, copies } = this.#deps;
    places.hold([topicId, "publishes"]);
    const quiet = await Promise.all(shards.map((at) => copies.service.call(at, "quiet", topicId)));
    if (!isNeeded && (quiet.includes(false) || routes.readers.has(topicId))) throw inUse();
    places.hold([topicId, "all"]);
    const drained = places.drained(topicId).then(() => true);
    if (!(await awaitWithTimeout(clock, DRAIN_MS[isNeeded ? "needed" : "optional"], drained)))
      throw inUse();
    check();
    for (const shard of shards) {
      const times = await copies.service.call(shard, "close", topicId);
      for (const [id, ms] of times) this.#times.set(id, ms);
    }
  }

  async #commit({ topicId, homes: all }: SourceMove, given: TopicRow): Promise<void> {
    const { model, shard, routes, places, copies } = this.#deps;
    const topic = model.catalog.byId(topicId);
    if (topic === undefined) return;
    // For a divided topic, take `keyless` from the meta shard instead of the move's source, because
    // only the meta shard knows whether any event had a partition key.
    const keyless = topic.homes === undefined ? given.keyless : topic.isKeyless;
    const homes = new Set(all).size > 1 ? all : undefined;
    const row = { ...given, keyless, homes, held: undefined, away: all[0] };
    if (all.includes(META_SHARD)) copies.settle(topic, keptOn(row, META_SHARD), row);
    else {
      if (topic.away === undefined) model.lifecycle.closeTopic(topic, META_SHARD);
      shard.run((tx) => {
        tx.useReserve();
        deleteTopicRows(tx, topicId);
        model.catalog.replace(tx, topic.ref, row);
      });
    }
    await shard.tipDurable();
    const now = model.catalog.byId(topicId);
    if (now !== undefined && isRemoteTopic(now))
      routes.remoteTopics.set(topicId, copyTopicLocation(now));
    else routes.remoteTopics.delete(topicId);
    places.changed(topicId);
  }

  /** Removes the leftovers of an uncommitted move from the meta shard. */
  async #tidyUp(topicId: number): Promise<void> {
    const { model, shard, copies } = this.#deps;
    const tidy = async (): Promise<void> => {
      const topic = this.#moving === topicId ? undefined : model.catalog.byId(topicId);
      if (topic === undefined) return;
      if (shardsOfTopic(topic).includes(META_SHARD))
        copies.settle(topic, keptOn(topic.row, META_SHARD));
      else shard.run((tx) => deleteTopicRows(tx, topicId));
    };
    const tidied = tidy().catch(
      () => void this.#deps.tasks.retryUntilDone("Cleaning up after a move", tidy),
    );
    copies.end();
    await tidied;
  }

  async #reportRemoved(): Promise<void> {
    const { routes, model, tasks, shard: meta } = this.#deps;
    const topicIds = this.#removedIds.splice(0);
    await tasks.retryUntilDone("Removing a topic", () => meta.tipDurable());
    const shards = new Set<number>();
    for (const topicId of topicIds) {
      const location = routes.remoteTopics.get(topicId);
      if (location === undefined || model.catalog.byId(topicId) !== undefined) continue;
      routes.remoteTopics.delete(topicId);
      for (const shard of shardsOfTopic(location)) shards.add(shard);
    }
    for (const shard of shards) void this.#sendTopics(shard);
  }

  /**
   * Sends a shard the list of topics that it should have. Resolves after the first attempt. A
   * failure is retried in the background, and a shard that is down gets the list when it
   * reconnects.
   */
  async #sendTopics(shard: number): Promise<void> {
    const { links, routes, copies, model, shard: meta } = this.#deps;
    const notify = async (): Promise<void> => {
      if (shard === META_SHARD || links.linkToken(shard) === undefined) return;
      const own = (topicsByShard(routes.remoteTopics.values()).get(shard) ?? []).map((location) => {
        const kept = keptOn({ ...location, keyless: location.isKeyless }, shard);
        const mayLack = !this.#complete.has(shard) && location.homes === undefined;
        const topic = mayLack ? model.catalog.byId(location.id) : undefined;
        return topic === undefined ? kept : { ...kept, ifMissing: this.#asNew(topic) };
      });
      const whose = { database: must(databaseId(meta.tip)), shard };
      await copies.service.call(shard, "keep", whose, own, this.#moving);
      this.#complete.add(shard);
    };
    await notify().catch(
      () => void this.#deps.tasks.retryUntilDone("Sending the list of topics", notify),
    );
  }
}

function isWhole({ moving, homes }: SourceMove): boolean {
  return moving.length === homes.length;
}

function keptOn(
  { id, homes, keyless }: Omit<TopicAssignment, "held">,
  shard: number,
): TopicAssignment {
  const held = homes && partitionsOnShard(homes, shard);
  return { id, homes: shard === META_SHARD ? homes : undefined, held, keyless };
}

function inUse(): CronosError {
  return new CronosError("UNAVAILABLE", "Calls or consumers of the topic do not come to an end");
}
