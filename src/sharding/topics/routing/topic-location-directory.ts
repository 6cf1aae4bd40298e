/**
 * Copies the names and locations of all topics to every process, so that each can send its clients'
 * events directly to the right shard. The meta shard announces changes, and pauses the processes'
 * calls during a move.
 *
 * A process that has missed an update is refused by the shard that it calls: see topicMovedError().
 * Without a link to the meta shard, it keeps the whole topics of the other shards while its lease
 * lasts (catalog-feed.ts).
 */
import { getOrCreate } from "../../../base/maps.ts";
import { outcomeOfFailedCall } from "../../../base/outcome.ts";
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import {
  topicRefName,
  topicRefNamespaceId,
  topicRef,
} from "../../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../../models/events/messages/topic-ref.ts";
import { awaitWithTimeout } from "../../../ports/sleep.ts";
import type { TopicRoutingDependencies } from "./topic-dependencies.ts";
import { copyTopicLocation, shardsOfTopic } from "./topic-location.ts";
import type { TopicLocation } from "./topic-location.ts";
import type { PausedCallKind, TopicCallGate } from "./topic-call-gate.ts";
import type { CatalogCopy } from "../../links/catalog-copy.ts";

/** How long a move waits for a process that does not reply. */
const DRAIN_MS_MAX = 2_000;

type Hold = readonly [topicId: number, what: PausedCallKind] | undefined;

interface Messages {
  /**
   * Replaces all topic locations. `key` is the shared secret for delivery ids. A meta shard on an
   * older release omits it and has no upgraded() call, so the receiver calls upgraded() only if
   * `key` is present.
   */
  all(locations: readonly TopicLocation[], key?: Uint8Array): void;
  put(location: TopicLocation): void;
  remove(topicId: number): void;
  hold(hold: Hold): void;
}

interface Calls {
  upgraded(): void;
  drained(topicId: number): void;
  /**
   * Makes the receiver's subscriptions resubscribe to the moving topic. `shards` are the move's
   * source and target, which have ended those subscriptions.
   */
  rejoin(shards: readonly number[]): void;
  ping(): void;
  /**
   * Waits until a topic that is being created has been announced to all processes, so that the
   * caller knows its location if it exists.
   */
  announced(ref: TopicRef): void;
}

export class TopicLocationDirectory {
  readonly #deps: TopicRoutingDependencies;
  readonly #routes: TopicCallGate;
  readonly #service: ShardRpcClient<Calls>;
  /** Undefined on a replica that serves stale reads. */
  readonly #copy: CatalogCopy<Messages> | undefined;
  /** This process's copy of the locations. The meta shard uses its catalog instead. */
  readonly #byId = new Map<number, TopicLocation>();
  readonly #byName = new Map<number, Map<string, TopicLocation>>();
  /** The locations from before the meta shard went down, kept until it sends new ones. */
  readonly #former = new Map<number, TopicLocation>();
  #hold: Hold;

  constructor(deps: TopicRoutingDependencies, routes: TopicCallGate) {
    const { links, model, shard, feed } = deps;
    this.#deps = deps;
    this.#routes = routes;
    this.#copy = feed?.add<Messages>({
      name: "topic places",
      snapshot: () => [
        ["all", Array.from(model.catalog.topics(), copyTopicLocation), model.dispatcher.open.key],
        ["hold", this.#hold],
      ],
      apply: {
        all: (locations, key) => {
          this.#former.clear();
          this.#replaceAll(locations);
          if (key === undefined) return;
          model.dispatcher.open.key = Buffer.from(key);
          links.confirmSupport(META_SHARD, "topicRouting");
          this.#service.notify(META_SHARD, "upgraded");
        },
        put: (location) => this.#setLocation(location),
        remove: (topicId) => this.#forget(topicId),
        hold: (hold) => (hold === undefined ? routes.release() : routes.hold(...hold)),
      },
      onUnlinked: () => {
        for (const [id, place] of this.#byId) this.#former.set(id, place);
        const kept = [...this.#byId.values()].filter((each) => {
          return isRemoteTopic(each) && each.homes === undefined && !routes.held(each.id);
        });
        this.#replaceAll(kept);
        routes.release();
      },
    });
    this.#service = links.offer<Calls>("topic places", {
      upgraded: (from) => links.confirmSupport(from, "topicRouting"),
      drained: (_from, topicId) => routes.drained(topicId),
      rejoin: async (_from, shards) => {
        // Ping the shards before resubscribing. Their "moved" messages use other links than this
        // call and may still be in flight, but arrive before the ping replies.
        await Promise.allSettled(shards.map((each) => this.#service.call(each, "ping")));
        await routes.runAhead();
      },
      ping: () => {},
      announced: (_from, ref) => routes.creating.get(model.catalog.find(ref)?.id ?? 0),
    });
    if (feed?.isSource !== true) return;
    shard.attach({ rebuild: () => this.#copy?.resend() });
    model.onTopicCreated.add(({ id }) => {
      // Announce a new topic now only if it is on the meta shard. Any other topic is announced
      // once its shard has created it.
      if (this.byId(id)?.away === undefined) this.changed(id);
    });
  }

  /** Grows whenever a topic is added, moved or removed. */
  get version(): number {
    return this.#deps.feed?.version ?? 0;
  }

  find(namespaceId: number, name: unknown): TopicLocation | undefined {
    if (typeof name !== "string") return undefined;
    const { links, model } = this.#deps;
    if (links.own === META_SHARD) return model.catalog.find(topicRef(namespaceId, name));
    this.#checkLease();
    return this.#byName.get(namespaceId)?.get(name);
  }

  /** Lists the topics of a namespace, including those that find() omits without the meta shard. */
  lastKnownIn(namespaceId: number): TopicLocation[] {
    const { links, model } = this.#deps;
    if (links.own === META_SHARD) return [...model.catalog.topicsIn(namespaceId)];
    if (this.#former.size === 0) return [...(this.#byName.get(namespaceId)?.values() ?? [])];
    return [...this.#former.values()].filter((topic) => topic.namespaceId === namespaceId);
  }

  byId(topicId: number): TopicLocation | undefined {
    const { links, model } = this.#deps;
    this.#checkLease();
    return links.own === META_SHARD ? model.catalog.byId(topicId) : this.#byId.get(topicId);
  }

  /** Returns a topic's name for permission checks, even while the meta shard restarts. */
  lastKnown(topicId: number): Pick<TopicLocation, "name" | "namespaceId"> | undefined {
    return this.byId(topicId) ?? this.#former.get(topicId);
  }

  /** Resolves when this process has received everything that the meta shard has sent so far. */
  async catchUp(): Promise<void> {
    await this.#service.call(META_SHARD, "ping");
  }

  /**
   * Returns whether a call on an unknown topic was refused because the topic has just been created
   * on another shard.
   */
  async wasCreated(ref: TopicRef, error: unknown): Promise<boolean> {
    const isRefused = outcomeOfFailedCall(error) === "moved";
    if (!isRefused || !this.#deps.links.supports("topicRouting")) return false;
    await this.#service.call(META_SHARD, "announced", ref);
    return this.find(topicRefNamespaceId(ref), topicRefName(ref)) !== undefined;
  }

  /** Announces a topic's new location or its removal to all processes. Runs on the meta shard. */
  changed(topicId: number): void {
    const topic = this.byId(topicId);
    this.#copy?.announce(topic ? ["put", copyTopicLocation(topic)] : ["remove", topicId]);
  }

  /**
   * Makes all processes pause their calls on a topic, or resume them if `hold` is undefined. Runs
   * on the meta shard.
   */
  hold(hold: Hold): void {
    if (String(hold) === String(this.#hold)) return;
    this.#hold = hold;
    this.#copy?.announce(["hold", hold], [META_SHARD, ...this.#deps.links.others]);
  }

  /** Resolves when the calls that are now running on the topic have finished in all processes. */
  async drained(topicId: number): Promise<void> {
    const { links, clock } = this.#deps;
    const others = links.others.map((other) => this.#service.call(other, "drained", topicId));
    const own = this.#routes.drained(topicId);
    await Promise.all([own, awaitWithTimeout(clock, DRAIN_MS_MAX, Promise.allSettled(others))]);
  }

  /**
   * Resolves when the subscriptions of all processes have rejoined the moving topic at its new
   * location.
   */
  async rejoined(shards: readonly number[]): Promise<void> {
    const { links, clock } = this.#deps;
    const others = links.others.map((other) => this.#service.call(other, "rejoin", shards));
    const own = this.#routes.runAhead();
    await Promise.all([own, awaitWithTimeout(clock, DRAIN_MS_MAX, Promise.allSettled(others))]);
  }

  /** Resolves when no process uses a deleted topic any more. Runs on the meta shard. */
  async forgotten(topic: TopicLocation): Promise<void> {
    const { links, feed } = this.#deps;
    await links.awaitDelivery();
    if (topic.homes === undefined) await feed?.reach(shardsOfTopic(topic));
  }

  #checkLease(): void {
    if (this.#byId.size > 0 && this.#copy?.isUsable !== true) this.#replaceAll([]);
  }

  #replaceAll(locations: readonly TopicLocation[]): void {
    for (const each of [this.#byId, this.#byName, this.#routes.remoteTopics]) each.clear();
    for (const location of locations) this.#setLocation(location);
  }

  #setLocation(location: TopicLocation): void {
    this.#forget(location.id);
    this.#byId.set(location.id, location);
    getOrCreate(this.#byName, location.namespaceId, () => new Map()).set(location.name, location);
    if (isRemoteTopic(location)) this.#routes.remoteTopics.set(location.id, location);
  }

  #forget(topicId: number): void {
    const location = this.#byId.get(topicId);
    if (location === undefined) return;
    const named = this.#byName.get(location.namespaceId);
    if (named?.get(location.name) === location) named.delete(location.name);
    if (named?.size === 0) this.#byName.delete(location.namespaceId);
    this.#byId.delete(topicId);
    this.#routes.remoteTopics.delete(topicId);
  }
}

/** Returns whether any part of the topic is outside of the meta shard. */
export function isRemoteTopic(topic: TopicLocation): boolean {
  return shardsOfTopic(topic).some((shard) => shard !== META_SHARD);
}
