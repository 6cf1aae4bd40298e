/**
 * Assigns each new topic to its namespace's home. Runs on the meta shard.
 *
 * A publish or configureTopic() creates its topic directly on that shard. Any other topic starts on
 * the meta shard, because it may be rolled back with its transaction, or have only consumers so
 * far. It moves as soon as it has events or settings, and the call that added them waits for the
 * move.
 */
import { isCronosError } from "../../base/errors.ts";
import { getOrCreate } from "../../base/maps.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { topicRefNamespaceId } from "../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";
import type { Topic, TopicSettings } from "../../models/events/topics/topic.ts";
import { sleep, awaitWithTimeout } from "../../ports/sleep.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import type { LoadBalancer } from "../placement/load-balancer.ts";
import type { TopicLocationDirectory } from "./topic-location-directory.ts";
import type { TopicMover } from "./topic-mover.ts";
import type { TopicRoutingDependencies } from "./topic-dependencies.ts";
import { isUnassignedTopic } from "./topic-location.ts";
import type { TopicCallGate } from "./topic-call-gate.ts";

/**
 * How long a call waits for its topic's move, which may be queued behind the move of a large topic.
 */
const WAIT_MS_MAX = 2_000;
/**
 * The maximum number of attempts to move a new topic. Each pauses the topic, so further moves are
 * left to the balancer.
 */
const TRIES_MAX = 5;
/**
 * Above this many topics, the number of topics on each shard is recounted once a second instead of
 * for each new topic.
 */
const COUNTED_TOPICS_MAX = 500;
/**
 * Above this many queued moves, each is followed by a pause that lets other work run. A move takes
 * time proportional to the number of topics in the database.
 */
const UNPAUSED_MOVES_MAX = 8;
const PAUSE_MS_PER_TOPIC = 0.02;

export interface NewTopicPlacerDependencies extends Pick<
  TopicRoutingDependencies,
  "model" | "clock" | "links" | "shard"
> {
  readonly host: Pick<LocalShardServices, "namespaces">;
  readonly routes: TopicCallGate;
  readonly places: TopicLocationDirectory;
  readonly mover: TopicMover;
  readonly loadBalancer: LoadBalancer;
  /** Throws INVALID_ARGUMENT if the topic must not move to shard `to`. */
  readonly check: (topicId: number, to: number) => void;
  readonly countOn: (shard: number) => number;
}

export class NewTopicPlacer {
  readonly #deps: NewTopicPlacerDependencies;
  /** The number of failed moves of each new topic that is still on the meta shard, by topic id. */
  readonly #waiting = new Map<number, number>();
  /** The queued moves of new topics, by topic id. Their promises never reject. */
  readonly #moves = new Map<number, { readonly to: number; readonly over: Promise<void> }>();
  readonly #counts = new Map<number, number>();
  #last: Promise<unknown> = Promise.resolve();

  constructor(deps: NewTopicPlacerDependencies) {
    const { model, clock } = (this.#deps = deps);
    for (const { id, awaited } of model.catalog.topics()) if (awaited) this.#waiting.set(id, 0);
    model.onTopicCreated.add(({ id }) => {
      this.#waiting.set(id, 0);
      clock.soon(() => void this.#place(id));
    });
  }

  /**
   * Whether new topics go to their homes. This is off during a rolling upgrade, because
   * the older release can create topics only on the meta shard.
   */
  get isOn(): boolean {
    return this.#deps.loadBalancer.mode() !== "off" && this.#deps.links.supports("topicRouting");
  }

  /** Returns the number of topics on a shard, counting new topics at their destinations. */
  countOn(shard: number): number {
    const {
      model: { catalog },
      countOn,
    } = this.#deps;
    if (catalog.size <= COUNTED_TOPICS_MAX) this.#counts.clear();
    return getOrCreate(this.#counts, shard, () => {
      const leaving = [...this.#waiting.keys()].filter((id) => isPlaceable(catalog.byId(id)));
      const coming = leaving.filter((id) => this.#moves.get(id)?.to === shard);
      return countOn(shard) + coming.length - (shard === META_SHARD ? leaving.length : 0);
    });
  }

  /**
   * Creates the topics that do not exist yet, and then waits until they are on their shards (see
   * settled()).
   */
  async create(refs: readonly TopicRef[], settings: Partial<TopicSettings> = {}): Promise<void> {
    const { shard, model, host } = this.#deps;
    await shard.backpressure();
    for (const ref of this.isOn ? refs : []) {
      const isRemoved = host.namespaces.pathOf(topicRefNamespaceId(ref)) === undefined;
      if (isRemoved || !isUnassignedTopic(model.catalog.find(ref))) continue;
      // Ignore a failure to create the topic. The publish or configureTopic() that follows fails in
      // the same way, and reports the error.
      tryOrUndefined(() => this.#create(ref, settings));
    }
    await this.settled(refs);
  }

  /**
   * Resolves when the existing topics among `refs` are on their shards, and the caller's process
   * knows their locations.
   */
  async settled(refs: readonly TopicRef[]): Promise<void> {
    const { model, routes, clock } = this.#deps;
    const ids = refs.flatMap((ref) => model.catalog.find(ref)?.id ?? []);
    const moves = ids.flatMap((id) => this.#place(id) ?? []);
    await Promise.all(ids.flatMap((id) => routes.creating.get(id) ?? []));
    if (moves.length > 0) await awaitWithTimeout(clock, WAIT_MS_MAX, Promise.all(moves));
  }

  /**
   * Stops the automatic placement of a topic, for example because an operator has chosen its shard.
   */
  forget(topicId: number): void {
    if (this.#waiting.delete(topicId)) this.#deps.places.changed(topicId);
  }

  /** Retries the moves that have failed. It must be called periodically. */
  retryMoves(): void {
    this.#counts.clear();
    for (const id of this.#waiting.keys()) void this.#place(id);
  }

  #create(ref: TopicRef, settings: Partial<TopicSettings>): void {
    const { shard, model, mover } = this.#deps;
    const to =
      model.catalog.find(ref) === undefined
        ? this.#chooseShard(topicRefNamespaceId(ref))
        : undefined;
    const { id } = shard.run((tx) => {
      const topic = model.catalog.configure(tx, ref, settings);
      model.onStored?.({ view: tx, namespaceId: topic.namespaceId, pending: 0, bytes: 0 });
      if (to === undefined || to === META_SHARD) return topic;
      return model.catalog.replace(tx, ref, { ...topic.row, away: to });
    });
    if (to !== undefined) this.#waiting.delete(id);
    if (to !== undefined && to !== META_SHARD) mover.createOn(to, id);
  }

  #chooseShard(namespaceId: number): number {
    const shard = this.isOn ? this.#deps.loadBalancer.shardForNew(namespaceId) : META_SHARD;
    const count = this.#counts.get(shard);
    if (count !== undefined) this.#counts.set(shard, count + 1);
    return shard;
  }

  #place(id: number): Promise<void> | undefined {
    const {
      model: { catalog },
      clock,
      links,
    } = this.#deps;
    if (!this.#waiting.has(id) || this.#moves.has(id)) return this.#moves.get(id)?.over;
    if (links.isClosed || catalog.byId(id)?.awaited !== undefined) return undefined;
    const topic = catalog.byId(id);
    const to = topic && isPlaceable(topic) ? this.#chooseShard(topic.namespaceId) : META_SHARD;
    if (to === META_SHARD) return void this.forget(id);
    const over = this.#last.then(() => this.#move(id, to));
    const pause = () => sleep(clock, catalog.size * PAUSE_MS_PER_TOPIC);
    this.#last = this.#moves.size < UNPAUSED_MOVES_MAX ? over : over.then(pause);
    this.#moves.set(id, { to, over });
    return over;
  }

  async #move(topicId: number, to: number): Promise<void> {
    const { mover, links } = this.#deps;
    const check = (): void => {
      if (!this.#waiting.has(topicId)) throw new Error("The topic was placed manually");
      this.#deps.check(topicId, to);
    };
    try {
      if (!links.isClosed) await mover.move({ topicId, to, isNeeded: false, check });
      this.#waiting.delete(topicId);
    } catch (error) {
      const failures = (this.#waiting.get(topicId) ?? TRIES_MAX) + 1;
      if (failures >= TRIES_MAX || isCronosError(error, "INVALID_ARGUMENT")) this.forget(topicId);
      else this.#waiting.set(topicId, failures);
    } finally {
      this.#moves.delete(topicId);
    }
  }
}

function isPlaceable(topic: Topic | undefined): boolean {
  return topic?.isWhole === true && topic.awaited === undefined;
}
