/** Old reads of topics, from the copies that this node has of their shards: see node-copies.ts. */
import { followsError } from "../../../shard/following-shard.ts";
import type { EventsService } from "../events-service.ts";
import { DividedGroups } from "./divided-groups.ts";
import { HostedStreams } from "./hosted-streams.ts";
import { offerParts } from "./part-calls.ts";
import { PublishRouter } from "./publish-router.ts";
import { RoutedEvents } from "./routed-events.ts";
import { isElsewhere, SharedPlaces } from "./shared-places.ts";
import { offerReads, SpreadReads } from "./spread-reads.ts";
import { TopicCalls } from "./topic-calls.ts";
import type { CallName } from "./topic-calls.ts";
import { TopicCounts } from "./topic-counts.ts";
import type { TopicParts } from "./topic-parts.ts";
import { byShard, partitionsOn, placeOf } from "./topic-place.ts";
import { TopicRoutes } from "./topic-routes.ts";

/** What a shard has of a topic: some partitions, or without them all. */
export type TopicShare = readonly [topicId: number, partitions: readonly number[] | undefined];

const readingCalls: ReadonlySet<unknown> = new Set<CallName>([
  "get",
  "eventState",
  "listPending",
  "listDeadLetters",
  "listTopics",
  "getGroup",
  "listGroups",
  "listPartitions",
  "schedulerStatus",
  "countsOfTopics",
]);

/** Of the calls between processes. A copy that leads would do the others, too. */
export function isReadOfTopics(name: string, args: readonly unknown[]): boolean {
  if (name === "topics.call") return readingCalls.has(args[1]);
  if (name === "topic reads.read") return args[0] !== "step";
  return /^(?:topics\.counts|topic streams\.(?:replay|end))$/.test(name);
}

export class CopiedTopics {
  /** By shard, after readAll(). */
  readonly shares = new Map<number, readonly TopicShare[]>();
  readonly #parts: TopicParts & ReturnType<typeof offer>;

  constructor(parts: TopicParts) {
    this.#parts = { ...parts, ...offer(parts) };
  }

  /** Whether the copy of this process has them open. */
  has(shares: readonly TopicShare[]): boolean {
    return shares.every(([id, partitions]) => {
      const topic = this.#parts.model.catalog.byId(id);
      if (topic === undefined || topic.away !== undefined) return false;
      return String(topic.held) === String(partitions);
    });
  }

  /** Where the meta shard follows: lets its database read those of all shards. */
  readAll(): { readonly events: EventsService; readonly counts: TopicCounts["read"] } {
    const parts = this.#parts;
    const routes = new TopicRoutes(parts);
    const refuse = (): never => {
      throw followsError();
    };
    const others = { places: new SharedPlaces(parts, routes), topicParts: offerParts(parts) };
    const shared = { ...parts, ...others, routes, claim: refuse, checkCurrent: refuse };
    const router = new PublishRouter({ ...shared, check: refuse });
    const routing = { ...shared, router, groups: new DividedGroups(shared) };
    parts.monitors.spreadOver(new SpreadReads(routing));
    parts.shard.attach({ rebuild: () => this.#findPlaces(routes) });
    this.#findPlaces(routes);
    const events = new RoutedEvents(routing, parts.events.scope);
    return { events, counts: new TopicCounts(shared).read };
  }

  #findPlaces({ placed }: TopicRoutes): void {
    placed.clear();
    this.shares.clear();
    for (const topic of this.#parts.model.catalog.topics()) {
      if (isElsewhere(topic)) placed.set(topic.id, placeOf(topic));
    }
    for (const [shard, topics] of byShard(placed.values())) {
      const shares = topics.map(
        ({ id, homes }) => [id, homes && partitionsOn(homes, shard)] as const,
      );
      this.shares.set(shard, shares);
    }
  }
}

function offer(parts: TopicParts) {
  return {
    calls: new TopicCalls(parts),
    streams: new HostedStreams(parts),
    reads: offerReads(parts),
  };
}
