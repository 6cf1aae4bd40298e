/** What a monitor reads of topics, from all shards that have some. */
import type { Service } from "../../../cluster/links.ts";
import { META } from "../../../cluster/slot-map.ts";
import { within } from "../../../log/jetstream/sleep.ts";
import type { Watcher } from "../../../models/events/history/topic-watchers.ts";
import type { DeadCursor } from "../../../models/events/monitor/dead-scan.ts";
import type { TimeAxis } from "../../../models/events/monitor/time-bins.ts";
import { answerBytes, PageRoom } from "../../../models/events/topics/page-size.ts";
import type { Topic } from "../../../models/events/topics/topic.ts";
import { pageLimit } from "../../page.ts";
import type { JobRow } from "../monitor/job.ts";
import { placeIn, tokenOf } from "../monitor/page-token.ts";
import { isCursor, mostFrequent } from "../monitor/search-dead-letters.ts";
import type { DeadPage, DeadQuery } from "../monitor/search-dead-letters.ts";
import type { FoundEvent, SearchPage, SearchQuery } from "../monitor/search-events.ts";
import type { AwayReads, GroupPlace, Ids, OwnReads, TopicReads } from "../monitor/topic-reads.ts";
import { routedWatch } from "./routed-streams.ts";
import type { StreamParts } from "./routed-subscription.ts";
import type { TopicParts } from "./topic-parts.ts";
import { byShard, shardOf } from "./topic-routes.ts";

/** A search goes on to the topics of the next shard for so long. */
const SEARCH_MS = 200;
const POINTS_MS_MAX = 2_000;

type Name = Exclude<keyof OwnReads, "watch">;
type Result<Read extends Name> = Awaited<ReturnType<OwnReads[Read]>>;
type Reads = Service<{ read(name: Name, args: readonly unknown[]): unknown }>;

export function offerReads({ links, monitors, shard }: TopicParts): Reads {
  return links.offer("topic reads", {
    read: async (_from, name, args) => {
      const result: unknown = await Reflect.apply(monitors.own[name], monitors.own, args);
      await shard.tipDurable();
      return result;
    },
  });
}

export class SpreadReads implements TopicReads, AwayReads {
  readonly #parts: Omit<StreamParts, "namespaceId"> & { readonly reads: Reads };

  constructor(parts: Omit<StreamParts, "namespaceId"> & { readonly reads: Reads }) {
    this.#parts = parts;
  }

  async topics(ids: Ids) {
    const read = await this.#each(ids, async (shard, own) => {
      const standings = await this.#read(shard, "topics", own);
      return own.map((id, at) => [id, standings[at] && { ...standings[at], shard }] as const);
    });
    const byId = new Map(read.flat());
    return ids.map((id) => byId.get(id));
  }

  async groups(places: readonly GroupPlace[]) {
    const ids = [...new Set(places.map(({ topicId }) => topicId))];
    const read = await this.#each(ids, async (shard, own) => {
      const here = new Set(own);
      const asked = places.filter(({ topicId }) => here.has(topicId));
      const standings = await this.#read(shard, "groups", asked);
      return asked.map((place, at) => [place, standings[at]] as const);
    });
    const byPlace = new Map(read.flat());
    return places.map((place) => byPlace.get(place));
  }

  async timeline(ids: Ids, { from, to, bins, scale }: TimeAxis) {
    const [axis, now] = [{ from, to, bins, scale }, this.#parts.clock.now()];
    const read = await this.#each(ids, (shard, own) =>
      this.#read(shard, "timeline", own, axis, now),
    );
    const byName = new Map(read.flatMap(({ topics }) => topics.map((each) => [each.topic, each])));
    const all = this.#find(ids).map(({ name }) => byName.get(name));
    // A shard may have had no time for the rest of its topics.
    const end = all.includes(undefined) ? all.indexOf(undefined) : all.length;
    const topics = all.slice(0, end).filter((each) => each !== undefined);
    const complete = read.every((each) => each.complete);
    return { now, edges: read[0]?.edges ?? [], topics, complete };
  }

  search(ids: Ids, query: SearchQuery): Promise<SearchPage<FoundEvent>> {
    const { routes, clock } = this.#parts;
    return routes.run({ topics: () => this.#find(ids) }, async () => {
      const [limit, until] = [pageLimit(query.limit), clock.monotonic() + SEARCH_MS];
      const runs = runsOf(this.#find(ids));
      let scanned = 0;
      for (const [at, run] of runs.entries()) {
        const page = await this.#read(shardOf(run[0]), "search", idsOf(run), query);
        scanned += page.scanned;
        const following = runs[at + 1]?.[0];
        if (page.next !== undefined || following === undefined) return { ...page, scanned };
        if (page.items.length === 0 && (page.scanned === 0 || clock.monotonic() < until)) continue;
        const next = tokenOf([following.name, 0]);
        return { items: page.items, next, scanned, complete: page.items.length >= limit };
      }
      return this.#read(META, "search", [], query);
    });
  }

  life(topicId: number, id: string) {
    const { routes, model } = this.#parts;
    const find = () => model.catalog.byId(topicId);
    return routes.at(find, (shard) => this.#read(shard, "life", topicId, id));
  }

  async deadLetters(ids: Ids, query: DeadQuery): Promise<DeadPage> {
    const pages = await this.#each(ids, (shard, own) =>
      this.#read(shard, "deadLetters", own, query),
    );
    return mergeDeadPages(pages, query);
  }

  async deadErrors(...[ids, filter]: Parameters<TopicReads["deadErrors"]>) {
    const read = await this.#each(ids, (shard, own) =>
      this.#read(shard, "deadErrors", own, filter),
    );
    const errors = mostFrequent(read.flatMap((each) => each.errors));
    return { errors, complete: read.every(({ complete }) => complete) };
  }

  async checkGroup(...[ids, filter]: Parameters<TopicReads["checkGroup"]>): Promise<void> {
    if (filter.topic === undefined || filter.group === undefined) return;
    await this.#each(ids, (shard, own) => this.#read(shard, "checkGroup", own, filter));
  }

  watch(topicId: number, watcher: Watcher): () => void {
    return routedWatch(this.#parts, topicId, watcher);
  }

  step(job: JobRow) {
    const { routes, model } = this.#parts;
    const find = () => model.catalog.byId(job.topicId ?? 0);
    if (find()?.away === undefined) return undefined;
    return routes.at(find, (shard) => this.#read(shard, "step", job));
  }

  async points(time: number) {
    const { routes, clock } = this.#parts;
    const read = [...new Set(routes.placed.values())].map((shard) => {
      return within(clock, POINTS_MS_MAX, this.#read(shard, "points", time)).catch(() => undefined);
    });
    return (await Promise.all(read)).flatMap((points) => points ?? []);
  }

  #find(ids: Ids): Topic[] {
    return ids.flatMap((id) => this.#parts.model.catalog.byId(id) ?? []);
  }

  #read<Read extends Name>(shard: number, name: Read, ...args: Parameters<OwnReads[Read]>) {
    return this.#parts.reads.call(shard, "read", name, args) as Promise<Result<Read>>;
  }

  /** Asks each shard about its topics among these; the meta shard if there are none. */
  #each<T>(ids: Ids, ask: (shard: number, ids: Ids) => Promise<T>): Promise<T[]> {
    return this.#parts.routes.run({ topics: () => this.#find(ids) }, () => {
      const asked = Array.from(byShard(this.#find(ids)), ([shard, own]) => ask(shard, idsOf(own)));
      return Promise.all(asked.length === 0 ? [ask(META, [])] : asked);
    });
  }
}

function idsOf(topics: readonly Topic[]): number[] {
  return topics.map(({ id }) => id);
}

/** Topics that follow each other and are on the same shard. */
function runsOf(topics: readonly Topic[]): Topic[][] {
  const runs: Topic[][] = [];
  for (const topic of topics) {
    const last = runs.at(-1);
    if (last !== undefined && shardOf(last[0]) === shardOf(topic)) last.push(topic);
    else runs.push([topic]);
  }
  return runs;
}

/** One page of those of several shards: it ends where the first of them does. */
export function mergeDeadPages(pages: readonly DeadPage[], query: DeadQuery): DeadPage {
  const sign = query.order === "oldest" ? 1 : -1;
  const compare = (a: DeadCursor, b: DeadCursor): number => {
    return sign * (a[0] - b[0] || a[1] - b[1] || a[2] - b[2] || a[3] - b[3]);
  };
  const ends = pages.flatMap(({ next }) => (next === undefined ? [] : [placeIn(next, isCursor)]));
  const [end] = ends.sort(compare);
  const found = pages
    .flatMap(({ items, places }) =>
      items.map((item, at) => ({ item, place: places[at] as DeadCursor })),
    )
    .filter(({ place }) => end === undefined || compare(place, end) <= 0)
    .sort((a, b) => compare(a.place, b.place));
  const [room, limit] = [new PageRoom(), pageLimit(query.limit)];
  const count = found.findIndex(({ item }, at) => at >= limit || !room.take(answerBytes(item)));
  const taken = count < 0 ? found : found.slice(0, count);
  const last = count < 0 ? end : taken.at(-1)?.place;
  return {
    items: taken.map(({ item }) => item),
    places: taken.map(({ place }) => place),
    ...(last === undefined ? {} : { next: tokenOf(last) }),
    scanned: pages.reduce((sum, { scanned }) => sum + scanned, 0),
    complete: count >= 0 || pages.every(({ complete }) => complete),
  };
}
