/** Lets topics be on any shard. docs/design/shards.md says how, and why a topic is on only one. */
import { META } from "../../../cluster/slot-map.ts";
import { within } from "../../../log/jetstream/sleep.ts";
import type { TopicRef } from "../../../models/events/messages/topic-ref.ts";
import type { EventCounts } from "../event-counts.ts";
import type { EventsService } from "../events-service.ts";
import { HostedStreams } from "./hosted-streams.ts";
import { addedUp, countsOfShards, RoutedEvents } from "./routed-events.ts";
import { offerReads, SpreadReads } from "./spread-reads.ts";
import { TopicCalls } from "./topic-calls.ts";
import { TopicCopies } from "./topic-copies.ts";
import { TopicLoads } from "./topic-loads.ts";
import { TopicMover } from "./topic-mover.ts";
import type { TopicParts } from "./topic-parts.ts";
import { TopicPlacer } from "./topic-placer.ts";
import type { PlacerParts } from "./topic-placer.ts";
import { TopicRoutes } from "./topic-routes.ts";

/** Then the figures of a process are those of its last answer. */
const COUNTS_MS_MAX = 1_000;

export class SpreadTopics {
  /** To be shown each operation of the shard. */
  readonly copies: Pick<TopicCopies, "see">;
  /** These two are those of the meta shard. */
  readonly events: EventsService | undefined;
  readonly placer: TopicPlacer | undefined;
  onMoved: (topic: string, to: number) => void = () => {};
  readonly #parts: TopicParts;
  readonly #routes: TopicRoutes;
  readonly #calls: TopicCalls;
  readonly #lastCounts = new Map<number, EventCounts>();

  constructor(parts: TopicParts & Pick<PlacerParts, "owners">) {
    const [routes, calls] = [new TopicRoutes(parts), new TopicCalls(parts)];
    const [copies, streams] = [new TopicCopies(parts), new HostedStreams(parts)];
    const [loads, reads] = [new TopicLoads(parts), offerReads(parts)];
    [this.#parts, this.#routes, this.#calls, this.copies] = [parts, routes, calls, copies];
    if (parts.links.own !== META) return;
    const mover = new TopicMover(parts, routes, copies);
    mover.onMoved = ({ name }, to) => this.onMoved(name, to);
    const placer = (this.placer = new TopicPlacer({ ...parts, routes, mover, loads }));
    const { model, clock, links } = parts;
    const claim: TopicPlacer["claim"] = (topic) => placer.claim(topic);
    const routing = { model, clock, links, routes, streams, calls, claim };
    this.events = new RoutedEvents(routing, parts.events.scope);
    parts.monitors.spreadOver(new SpreadReads({ ...routing, reads }));
  }

  /** On the meta shard: see TopicPlacer.claim(). A delivery id stands for its topic. */
  claim(what: { topic: TopicRef } | { deliveryId: string }): Promise<void> | undefined {
    const { catalog, consumers } = this.#parts.model;
    const topic = "topic" in what ? catalog.find(what.topic) : consumers.topicOf(what.deliveryId);
    return topic && this.placer?.claim(topic);
  }

  /** For a write over RESP: see TopicPlacer.isAway(). */
  isAway(ref: TopicRef): boolean {
    const topic = this.#parts.model.catalog.find(ref);
    return topic !== undefined && this.placer?.isAway(topic) === true;
  }

  /** See TopicPlacer.place(). Throws NOT_FOUND, too. */
  place(ref: TopicRef, shard: number): void {
    this.placer?.place(this.#parts.model.catalog.get(ref), shard);
  }

  /** On the meta shard. */
  countOn(shard: number): number {
    const placed = [...this.#routes.placed.values()];
    if (shard !== META) return placed.filter((each) => each === shard).length;
    return this.#parts.events.scope.parts.topics.count - placed.length;
  }

  /** Of all shards: a backlog must not seem to be gone because its shard is. */
  async counts(): Promise<EventCounts> {
    const { clock, events } = this.#parts;
    const answers = [...new Set(this.#routes.placed.values())].map(async (shard) => {
      const counts = await within(clock, COUNTS_MS_MAX, this.#calls.counts(shard)).catch(() => {});
      if (counts !== undefined) this.#lastCounts.set(shard, counts);
      return this.#lastCounts.get(shard);
    });
    const own = events.counts();
    const others = (await Promise.all(answers)).filter((each) => each !== undefined);
    return addedUp(own, others, countsOfShards);
  }

  /** Resolves when the calls are over that run now. */
  callsDone(): Promise<void> {
    return this.#routes.drained();
  }

  close(): void {
    this.placer?.close();
  }
}
