/**
 * Starts topic moves for the load balancer, for operators and for drains. It runs on the meta
 * shard, and also moves topics with bindings there, because bindings run only on that shard.
 */
import { CronosError, toCronosError } from "../../base/errors.ts";
import { getOrCreate } from "../../base/maps.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { webhookRowKey } from "../../models/events/topics/rows.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import type { Timer } from "../../ports/clock.ts";
import type { LoadBalancer } from "../placement/load-balancer.ts";
import type { MovableUnit } from "../placement/next-move.ts";
import { NewTopicPlacer } from "./new-topic-placer.ts";
import type { NewTopicPlacerDependencies } from "./new-topic-placer.ts";
import type { TopicLocationDirectory } from "./topic-location-directory.ts";
import type { TopicLoadCollector } from "./topic-load-collector.ts";
import type { TopicMover } from "./topic-mover.ts";
import type { TopicRoutingDependencies } from "./topic-dependencies.ts";
import { shardOfEachPartition, partitionsOnShard, shardsOfTopic } from "./topic-location.ts";
import type { TopicCallGate } from "./topic-call-gate.ts";
import { movableUnitsOfTopic } from "./topic-units.ts";

const POLL_MS = 1_000;

/** The calls that other processes make to the topic placer. */
export interface TopicPlacerCalls extends Pick<NewTopicPlacer, "create" | "settled"> {
  gather(topicId: number): void;
}

export interface TopicPlacerDependencies extends TopicRoutingDependencies {
  readonly routes: TopicCallGate;
  readonly places: TopicLocationDirectory;
  readonly mover: TopicMover;
  readonly loads: TopicLoadCollector;
  readonly host: NewTopicPlacerDependencies["host"];
  readonly outboxes: { flushAll(): Promise<void> };
  readonly loadBalancer: LoadBalancer;
  /**
   * Returns the shards that own hash slots now and will still own some after the planned
   * resharding.
   */
  readonly owners: () => readonly number[];
}

export class TopicPlacer {
  readonly newTopics: NewTopicPlacer;
  readonly #deps: TopicPlacerDependencies;
  /**
   * The ids of the topics that must stay on the meta shard because a binding (a consumer inside
   * that process) reads them. Checking group members is not enough, because a binding can leave its
   * group temporarily.
   */
  readonly #bound = new Set<number>();
  /**
   * The ids of the topics that some call has needed on a single shard. The balancer must not divide
   * them, because the next such call would undo that.
   */
  readonly #consolidated = new Set<number>();
  /** Moves that calls wait for, by topic and target. */
  readonly #awaitedMoves = new Map<string, Promise<void>>();
  #timer: Timer;
  #manualMoves = 0;
  /** The reason why the last manual move failed, if it did. */
  problem: string | undefined;

  constructor(deps: TopicPlacerDependencies) {
    const { model, clock } = deps;
    this.#deps = deps;
    this.#timer = clock.after(POLL_MS, () => this.#poll());
    this.newTopics = new NewTopicPlacer({
      ...deps,
      check: (id, to) => this.#check(id, to),
      countOn: (shard) => this.countOn(shard),
    });
    deps.loadBalancer.register({
      measure: (seconds) => this.#measure(seconds),
      countOn: (shard) => this.newTopics.countOn(shard),
    });
    model.consumers.claim = (topic, group = "") => {
      return this.#hasWebhook(topic, group) ? undefined : this.#pinToMetaShard(topic);
    };
    // During a rolling upgrade, older nodes send the event changes of every transaction to the meta
    // shard. Move the affected topics to that shard.
    model.catalog.onRemote = ({ id }) => {
      if (!deps.links.supports("topicRouting")) this.#moveOnDemand(id, META_SHARD).catch(() => {});
    };
  }

  /** Whether a manual move is in progress. */
  get isMoving(): boolean {
    return this.#manualMoves > 0;
  }

  /** Pins the topic to the meta shard. Returns a promise if it has to move here first. */
  #pinToMetaShard({ id, isWhole }: Topic): Promise<void> | undefined {
    this.#bound.add(id);
    return isWhole && !this.#deps.routes.held(id) ? undefined : this.#moveOnDemand(id, META_SHARD);
  }

  /**
   * Consolidates a topic on any one shard, and keeps the balancer from dividing it. Returns a
   * promise if it has to move.
   */
  gather({ id }: Pick<Topic, "id">): Promise<void> | undefined {
    const { model, links, routes } = this.#deps;
    const topic = model.catalog.byId(id);
    const held = routes.held(id);
    this.#consolidated.add(id);
    if (held !== undefined) return held.then(() => this.gather({ id }));
    // During a rolling upgrade, move the topic to the meta shard. Older software versions support
    // schedules, webhooks and transactions only there.
    if (topic?.isWhole === false && !links.supports("topicRouting"))
      return this.#moveOnDemand(id, META_SHARD);
    if (topic?.homes === undefined) return undefined;
    const owners = this.#deps.owners();
    const homes = shardsOfTopic(topic).filter((shard) => owners.includes(shard));
    return this.#moveOnDemand(id, homes.find((shard) => shard !== META_SHARD) ?? META_SHARD);
  }

  /** Starts a manual move, which continues in the background. Throws INVALID_ARGUMENT. */
  place(topic: Topic, to: number, partitions?: readonly number[]): void {
    const { mover, routes, model, warn } = this.#deps;
    const { id: topicId } = topic;
    const homes = shardOfEachPartition(topic);
    const wrong = partitions?.findLast((each) => homes[each] === undefined);
    if (wrong !== undefined) {
      const text = `Partitions of ${topic.name} must be from 0 to ${homes.length - 1}`;
      throw new CronosError("INVALID_ARGUMENT", `${text}: got ${wrong}`);
    }
    if (to !== META_SHARD)
      this.#deps.links.requireSupport("topicRouting", `move topic ${topic.name}`);
    this.#bound.delete(topicId);
    const check = (): void => this.#check(topicId, to);
    check();
    this.newTopics.forget(topicId);
    this.problem = undefined;
    const isThere = (partitions ?? [...homes.keys()]).every((each) => homes[each] === to);
    if (isThere && this.#manualMoves === 0 && !routes.held(topicId)) return;
    this.#manualMoves++;
    mover
      .move({ topicId, to, partitions, isNeeded: true, check })
      .catch((error: unknown) => {
        const { message, details } = toCronosError(error);
        const why = details["isAnswerLost"] === true ? "a process has ended meanwhile" : message;
        const now = model.catalog.byId(topicId)?.homes;
        const left = now && (partitions ?? [...now.keys()]).filter((each) => now[each] !== to);
        const which = left === undefined ? "" : ` (partitions ${left.join(", ")})`;
        this.problem = `Topic ${topic.name}${which} was not moved: ${why}`;
        warn(this.problem);
      })
      .finally(() => this.#manualMoves--);
  }

  /**
   * Moves all topics off the shards that are not in `shards`, except the meta shard. Rejects if
   * that is not possible now.
   */
  async evacuateTo(shards: readonly number[]): Promise<void> {
    const { routes, mover, loadBalancer } = this.#deps;
    // Wait for the moves in progress, because one may have a drained shard as its target.
    await mover.idle();
    for (const { id: topicId, homes, away = META_SHARD } of Array.from(
      routes.remoteTopics.values(),
    )) {
      for (const shard of new Set(homes ?? [away])) {
        if (shard === META_SHARD || shards.includes(shard)) continue;
        const to = this.#immovableReason(topicId) ? META_SHARD : loadBalancer.leastLoadedOf(shards);
        const partitions = homes && partitionsOnShard(homes, shard);
        const check = (): void => this.#check(topicId, to, shards);
        await mover.move({ topicId, to, partitions, isNeeded: true, check });
      }
    }
    // Check again, because another move may have run in between and put a topic on a drained shard.
    const isLeft = routes.others.some((shard) => !shards.includes(shard));
    if (isLeft) throw new CronosError("UNAVAILABLE", "Topics are still moving");
    await this.#deps.outboxes.flushAll();
  }

  #measure(seconds: number): MovableUnit[] {
    const { loads, model, mover } = this.#deps;
    return loads.take().flatMap(({ topicId, events, isDivisible }) => {
      const topic = model.catalog.byId(topicId);
      if (topic === undefined) return [];
      return movableUnitsOfTopic(topic, {
        load: events / seconds,
        isDivisible: isDivisible && !this.#consolidated.has(topicId),
        mayMove: () => this.#immovableReason(topicId) === undefined,
        move: (to, partitions) => {
          const check = (): void => this.#check(topicId, to);
          return mover.move({ topicId, to, partitions, isNeeded: false, check });
        },
      });
    });
  }

  countOn(shard: number): number {
    let count = 0;
    for (const { homes, away = META_SHARD, awaited } of this.#deps.model.catalog.topics()) {
      if (awaited === undefined && (homes?.includes(shard) ?? away === shard)) count++;
    }
    return count;
  }

  close(): void {
    this.#timer.cancel();
    this.#deps.loads.close();
  }

  #moveOnDemand(topicId: number, to: number): Promise<void> {
    const { mover, links, model } = this.#deps;
    const move = async (): Promise<void> => {
      for (const shard of shardsOfTopic(model.catalog.byId(topicId))) await links.whenUp(shard);
      await mover.move({ topicId, to, isNeeded: true, check: () => this.#check(topicId, to) });
    };
    const key = `${topicId} ${to}`;
    return getOrCreate(this.#awaitedMoves, key, () =>
      move().finally(() => this.#awaitedMoves.delete(key)),
    );
  }

  #check(topicId: number, to: number, owners = this.#deps.owners()): void {
    if (to === META_SHARD) return;
    if (!owners.includes(to)) {
      const all = [...new Set([META_SHARD, ...owners])].join(", ");
      throw new CronosError(
        "INVALID_ARGUMENT",
        `Shard must be 0 or have slots: one of ${all}, got ${to}`,
      );
    }
    if (!this.#deps.links.shardSupports(to, "topicRouting")) {
      throw new CronosError("UNAVAILABLE", `Shard ${to} runs an earlier release: upgrade it first`);
    }
    const why = this.#immovableReason(topicId);
    if (why === undefined) return;
    throw new CronosError("INVALID_ARGUMENT", `Topic must stay on shard 0: ${why}`);
  }

  #immovableReason(topicId: number): string | undefined {
    const { model } = this.#deps;
    const topic = model.catalog.byId(topicId);
    if (topic === undefined) return undefined;
    if (topic.awaited !== undefined) return "it has no events or settings yet";
    for (const { name, members } of model.groups.of(topic).values()) {
      const isLocal = [...members.values()].some(({ subscriber }) => !subscriber.moved);
      if (isLocal && !this.#hasWebhook(topic, name)) return "it has a binding";
    }
    return this.#bound.has(topicId) ? "it has a binding" : undefined;
  }

  #hasWebhook({ id }: Topic, group: string): boolean {
    return this.#deps.shard.tip.get(webhookRowKey(id, group)) !== undefined;
  }

  #poll(): void {
    const { clock, model } = this.#deps;
    this.newTopics.retryMoves();
    for (const ids of [this.#bound, this.#consolidated]) {
      for (const id of ids) if (!model.catalog.byId(id)) ids.delete(id);
    }
    this.#timer = clock.after(POLL_MS, () => this.#poll());
  }
}
