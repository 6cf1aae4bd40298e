/** Old reads of topics, from the copies that this node has of their shards: see node-copies.ts. */
import type { Service } from "../../cluster/links.ts";
import { eventOperation } from "../../engine/operations/event-operations.ts";
import type { Arguments } from "../../engine/operations/operation.ts";
import { movedAway } from "../../models/events/topics/topic.ts";
import { followsError } from "../../shard/following-shard.ts";
import type { ScopedEvents } from "../../engine/events/events-service.ts";
import { DividedGroups } from "./divided-groups.ts";
import { routedEvents } from "./events-on-shards.ts";
import { HostedStreams } from "./hosted-streams.ts";
import { offerParts } from "./part-calls.ts";
import { PublishRouter } from "./publish-router.ts";
import { offerWebhooks, routedWebhooks } from "./routed-webhooks.ts";
import { isElsewhere, SharedPlaces } from "./shared-places.ts";
import { offerReads, SpreadReads } from "./spread-reads.ts";
import { TopicCalls } from "./topic-calls.ts";
import { TopicCounts } from "./topic-counts.ts";
import type { TopicParts } from "./topic-parts.ts";
import { byShard, partitionsOn, placeOf } from "./topic-place.ts";
import type { TopicPlace } from "./topic-place.ts";
import { TopicRoutes } from "./topic-routes.ts";
import type { CallPlace } from "./topic-routes.ts";

/** What a shard has of a topic: some partitions, or without them all. */
export type TopicShare = readonly [topicId: number, partitions: readonly number[] | undefined];

/** By shard. */
type Shares = ReadonlyMap<number, readonly TopicShare[]>;

/** Of the calls between processes. A copy that leads would do the others, too. */
export function isReadOfTopics(name: string, args: readonly unknown[]): boolean {
  if (name === "topics.call") {
    const [, call, given = []] = args as readonly [unknown, string, Arguments?];
    return call === "countsOfTopics" || !eventOperation(call).writes(given);
  }
  if (name === "topic reads.read") return args[0] !== "step";
  return /^(?:topics\.counts|webhooks\.list|topic streams\.(?:replay|end))$/.test(name);
}

export class CopiedTopics {
  /** After readAll(): of the topics that are not whole and open on the meta shard. */
  shares: Shares = new Map();
  readonly #parts: TopicParts & ReturnType<typeof offer>;
  readonly #service: Service<Pick<CopiedTopics, "has">>;

  constructor(parts: TopicParts) {
    this.#parts = { ...parts, ...offer(parts) };
    this.#service = parts.links.offer("copied topics", {
      has: (_from, shares) => this.has(shares),
    });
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
  readAll(): { readonly events: ScopedEvents; readonly counts: TopicCounts["read"] } {
    const parts = this.#parts;
    const routes = new CheckedRoutes(parts, (topics) => this.#checkOf(topics));
    const refuse = (): never => {
      throw followsError();
    };
    const others = { places: new SharedPlaces(parts, routes), topicParts: offerParts(parts) };
    const nothing = async (): Promise<void> => {};
    const placer = { gather: refuse, create: nothing, settled: nothing };
    const shared = { ...parts, ...others, routes, placer, checkCurrent: refuse };
    const router = new PublishRouter({ ...shared, check: refuse, create: nothing });
    const outboxes = { catchUp: nothing };
    const routing = { ...shared, router, outboxes, groups: new DividedGroups(shared) };
    parts.webhooks.store = routedWebhooks(routing, parts.webhookCalls);
    parts.monitors.spreadOver(new SpreadReads(routing));
    parts.shard.attach({ rebuild: () => this.#findPlaces(routes) });
    this.#findPlaces(routes);
    const events = routedEvents(routing, parts.events);
    return { events, counts: new TopicCounts(shared).read };
  }

  #findPlaces({ placed }: TopicRoutes): void {
    const parted = Array.from(this.#parts.model.catalog.topics()).filter((each) => !each.isWhole);
    placed.clear();
    for (const topic of parted.filter(isElsewhere)) placed.set(topic.id, placeOf(topic));
    this.shares = sharesOf(parted);
  }

  /** What rejects unless the copies have these topics, or all, where they are now. */
  #checkOf(topics: Topics): () => Promise<void> {
    const known = topics?.filter((topic) => topic !== undefined);
    const shares = known === undefined ? this.shares : sharesOf(known);
    return async () => {
      const asked = Array.from(shares, ([shard, own]) => this.#service.call(shard, "has", own));
      if ((await Promise.all(asked)).includes(false)) throw movedAway(known?.[0]?.name ?? "");
    };
  }
}

type Topics = ReturnType<CallPlace["topics"]>;

/** Nothing holds old reads during a move, and a topic that is closed or gone would seem empty. */
class CheckedRoutes extends TopicRoutes {
  readonly #checkOf: (topics: Topics) => () => Promise<void>;

  constructor(parts: TopicParts, checkOf: (topics: Topics) => () => Promise<void>) {
    super(parts);
    this.#checkOf = checkOf;
  }

  override run<T>(place: CallPlace, work: () => Promise<T>): Promise<T> {
    return super.run(place, async () => {
      const check = this.#checkOf(place.topics());
      // Not one after the other: the places could change in between.
      const before = check();
      const done = work();
      await Promise.allSettled([before, done]);
      await before.then(check);
      return done;
    });
  }
}

function sharesOf(topics: readonly TopicPlace[]): Shares {
  const shares = Array.from(byShard(topics), ([shard, own]) => {
    const shareOf = ({ id, homes }: TopicPlace): TopicShare => [
      id,
      homes && partitionsOn(homes, shard),
    ];
    return [shard, own.map(shareOf)] as const;
  });
  return new Map(shares);
}

function offer(parts: TopicParts) {
  return {
    calls: new TopicCalls(parts),
    streams: new HostedStreams(parts),
    webhookCalls: offerWebhooks(parts),
    reads: offerReads(parts),
  };
}
