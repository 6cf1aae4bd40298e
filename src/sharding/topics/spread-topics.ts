/** Lets topics be on any shard. docs/design/shards.md says how. */
import { META } from "../../cluster/slot-map.ts";
import { claimedOrigin } from "../../models/events/groups/delivery-id.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";
import type { ScopedEvents } from "../../engine/events/events-service.ts";
import type { OwnShard } from "../links/own-shard.ts";
import type { Coordinator } from "../transactions/coordinator.ts";
import { CheckedPublishes } from "./checked-publishes.ts";
import type { DirectParts } from "./direct-events.ts";
import { DividedGroups } from "./divided-groups.ts";
import { directEvents, routedEvents } from "./events-on-shards.ts";
import { HeldTopics } from "./held-topics.ts";
import { HostedStreams } from "./hosted-streams.ts";
import { offerParts } from "./part-calls.ts";
import { offerChanges } from "./prepared-events.ts";
import type { PreparingParts } from "./prepared-events.ts";
import { PublishRouter } from "./publish-router.ts";
import type { RouterParts } from "./publish-router.ts";
import { RoutedChanges } from "./routed-changes.ts";
import type { RoutingParts } from "./routed-events.ts";
import { offerWebhooks, routedWebhooks } from "./routed-webhooks.ts";
import { SharedPlaces } from "./shared-places.ts";
import { offerReads, SpreadReads } from "./spread-reads.ts";
import { TopicCalls } from "./topic-calls.ts";
import { TopicCopies } from "./topic-copies.ts";
import { TopicCounts } from "./topic-counts.ts";
import { TopicLoads } from "./topic-loads.ts";
import { TopicMover } from "./topic-mover.ts";
import type { TopicParts } from "./topic-parts.ts";
import { placeOf, shardOf } from "./topic-place.ts";
import { TopicPlacer } from "./topic-placer.ts";
import type { PlacerParts } from "./topic-placer.ts";
import { TopicRoutes } from "./topic-routes.ts";

type SpreadParts = PreparingParts &
  Pick<OwnShard, "held"> &
  Pick<PlacerParts, "owners" | "loadBalancer"> &
  Pick<DirectParts, "checkCurrent">;

export class SpreadTopics {
  /** On the meta shard all calls reach their topics; on others those of DirectEvents. */
  readonly events: ScopedEvents;
  /** On the meta shard. */
  readonly placer: TopicPlacer | undefined;
  readonly places: SharedPlaces;
  readonly counts: TopicCounts["read"];
  /** On the meta shard: for the transactions of one client of the library. */
  readonly changesOf: (coordinator: Coordinator) => RoutedChanges;
  onMoved: TopicMover["onMoved"] = () => {};
  readonly #parts: TopicParts;
  readonly #routes: TopicRoutes;

  constructor(given: SpreadParts) {
    const parts = { ...given, heldTopics: new HeldTopics(given.held) };
    const [routes, calls] = [new TopicRoutes(parts), new TopicCalls(parts)];
    const [copies, streams] = [new TopicCopies(parts), new HostedStreams(parts)];
    const [loads, reads] = [new TopicLoads(parts), offerReads(parts)];
    [this.#parts, this.#routes] = [parts, routes];
    this.counts = new TopicCounts({ ...parts, routes, calls }).read;
    const [places, topicParts] = [new SharedPlaces(parts, routes), offerParts(parts)];
    this.places = places;
    const placer: RoutingParts["placer"] = {
      claim: (ref) => this.placer?.claim(ref),
      gather: (topic) => this.placer?.gather(topic),
    };
    const shared = { ...parts, routes, places, calls, streams, topicParts, placer };
    const checked = new CheckedPublishes(shared);
    const checks = parts.links.offer<Pick<CheckedPublishes, "publish">>("checked publishes", {
      publish: (_from, topic, request) => checked.publish(topic, request),
    });
    const check: RouterParts["check"] = (topic, request) => {
      return checks.call(META, "publish", placeOf(topic), request);
    };
    const router = new PublishRouter({ ...shared, check });
    const routing = { ...shared, router, groups: new DividedGroups(shared) };
    const changing = { model: parts.model, routes, placer, service: offerChanges(parts) };
    this.changesOf = (coordinator) => new RoutedChanges({ ...changing, coordinator });
    const webhookCalls = offerWebhooks(parts);
    if (parts.links.own !== META) {
      this.events = directEvents(routing, parts.events);
      return;
    }
    const mover = new TopicMover({ ...shared, copies });
    mover.onMoved = (moved) => this.onMoved(moved);
    this.placer = new TopicPlacer({ ...parts, routes, places, mover, loads });
    this.events = streams.routed = calls.routed = routedEvents(routing, parts.events);
    parts.webhooks.store = routedWebhooks(routing, webhookCalls);
    parts.monitors.spreadOver(new SpreadReads({ ...routing, reads }));
  }

  /** On the meta shard: see TopicPlacer.claim(). A delivery id stands for its topic. */
  claim(what: { topic: TopicRef } | { deliveryId: string }): Promise<void> | undefined {
    const { consumers } = this.#parts.model;
    const ref = "topic" in what ? what.topic : consumers.topicOf(what.deliveryId)?.ref;
    return ref === undefined ? undefined : this.placer?.claim(ref);
  }

  /** Whether a write must go through `events`, instead of straight into this shard's model. */
  isAway(ref: TopicRef): boolean {
    const { model, links, heldTopics } = this.#parts;
    const topic = model.catalog.find(ref);
    if (topic === undefined) return links.own !== META;
    if (heldTopics?.isFree(topic.id) === false) return true;
    return !topic.isWhole || this.#routes.held(topic.id) !== undefined;
  }

  /** The shard that has all of a topic, or else the meta shard. */
  ownerOf(namespaceId: number, name: string): number {
    const topic = this.places.find(namespaceId, name);
    const isDirect = topic?.homes === undefined && !this.places.runsEarlierRelease(META);
    return isDirect ? shardOf(topic) : META;
  }

  ownerOfDelivery(deliveryId: string): number {
    const { topicId = 0, partition } = claimedOrigin(deliveryId) ?? {};
    return shardOf(this.places.byId(topicId), partition);
  }

  /** See TopicPlacer.place(). Throws NOT_FOUND, too. */
  place(ref: TopicRef, shard: number, partitions?: readonly number[]): void {
    this.placer?.place(this.#parts.model.catalog.get(ref), shard, partitions);
  }

  /** On the meta shard. */
  countOn(shard: number): number {
    return this.placer?.countOn(shard) ?? 0;
  }

  /** Resolves when the calls are over that run now. */
  callsDone(): Promise<void> {
    return this.#routes.drained();
  }

  close(): void {
    this.placer?.close();
  }
}
