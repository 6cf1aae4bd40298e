/** Runs the monitor's topic queries on the shards that have the topics, and merges the results. */
import { encodeKeyU48, KEY_U48_MAX } from "../../base/key.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { topicIdsOf } from "../../engine/monitor/monitoring-session.ts";
import { isUnfinished } from "../../models/events/changes/event-state.ts";
import type { EventWatcher } from "../../models/events/history/topic-watchers.ts";
import type { DeadLetterCursor } from "../../models/events/monitor/dead-scan.ts";
import type { EventInspection } from "../../models/events/monitor/event-inspection.ts";
import type { TimeAxis } from "../../models/events/monitor/time-bins.ts";
import { estimateEventResponseBytes } from "../../models/events/topics/page-size.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import { resolvePageLimit } from "../../engine/common/page.ts";
import type { BulkTaskRow } from "../../engine/monitor/bulk-task.ts";
import { decodePageToken, encodePageToken } from "../../engine/monitor/page-token.ts";
import {
  mergeSchedulePages,
  SCHEDULES_PER_RUNS_PAGE_MAX,
} from "../../engine/monitor/schedule-lists.ts";
import {
  isDeadLetterCursor,
  mostFrequentErrors,
} from "../../engine/monitor/search-dead-letters.ts";
import type {
  DeadLetterErrorSummary,
  DeadLetterPage,
  DeadLetterSearchQuery,
} from "../../engine/monitor/search-dead-letters.ts";
import type { FoundEvent, SearchPage, SearchQuery } from "../../engine/monitor/search-events.ts";
import type {
  RemoteMonitorCalls,
  EventStateAndHistory,
  GroupRef,
  TopicIds,
  LocalTopicMonitoringReader,
  TopicMonitoringReader,
} from "../../engine/monitor/topic-monitoring-reader.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import {
  mergeDeadLetterErrors,
  mergeByKey,
  mergeGroupStatus,
  mergeTimelines,
  mergeTopicStatus,
} from "./divided/merge-results.ts";
import { mergePages } from "./divided/merge-pages.ts";
import { startCrossShardTopicWatch } from "./streams/routed-watch.ts";
import type { TopicStreamDependencies } from "./streams/cross-shard-subscription.ts";
import { awaitPrepared } from "./routing/await-prepared.ts";
import { runTaskStepOnShard } from "./routing/step-on-shard.ts";
import type { TopicRoutingDependencies } from "./routing/topic-dependencies.ts";
import { topicsByShard, shardOfPartition, shardsOfTopic } from "./routing/topic-location.ts";

/**
 * A search without results continues on further shards for this long before it returns an empty
 * page.
 */
const SEARCH_MS = 200;
const POINTS_MS_MAX = 2_000;

type Name = Exclude<keyof LocalTopicMonitoringReader, "watch">;
type Result<Read extends Name> = Awaited<ReturnType<LocalTopicMonitoringReader[Read]>>;
type Reads = ShardRpcClient<{ read(name: Name, args: readonly unknown[]): unknown }>;

/**
 * Returns the topics in which a read finds single events. Overviews wait for no transaction, because
 * an operator needs them while a shard is down.
 */
function topicsSearchedBy(name: Name, [first]: readonly unknown[]): TopicIds {
  if (name === "search" || name === "deadLetters") return first as TopicIds;
  if (name === "searchPart" || name === "life") return [first as number];
  return name === "step" ? [(first as BulkTaskRow).topicId ?? 0] : [];
}

export function serveTopicMonitorReads(deps: TopicRoutingDependencies): Reads {
  const { links, monitors, shard } = deps;
  return links.offer("topic reads", {
    read: async (_from, name, args) => {
      await awaitPrepared(deps, topicsSearchedBy(name, args));
      const result: unknown = await Reflect.apply(monitors.local[name], monitors.local, args);
      await shard.tipDurable();
      return result;
    },
  });
}

export class ShardedTopicMonitorReader implements TopicMonitoringReader, RemoteMonitorCalls {
  readonly #deps: Omit<TopicStreamDependencies, "namespaceId"> & { readonly reads: Reads };

  constructor(deps: Omit<TopicStreamDependencies, "namespaceId"> & { readonly reads: Reads }) {
    this.#deps = deps;
  }

  async topics(ids: TopicIds) {
    const read = await this.#each(ids, async (shard, own) => {
      const standings = await this.#read(shard, "topics", own);
      return own.map((id, at) => [id, standings[at]] as const);
    });
    const byId = joined(read.flat(), mergeTopicStatus);
    return ids.map((id) => {
      const standing = byId.get(id);
      const [topic] = this.#find([id]);
      const partitionShards = topic?.homes && { partitionShards: topic.homes };
      return standing && { ...standing, shard: shardOfPartition(topic), ...partitionShards };
    });
  }

  async groups(places: readonly GroupRef[]) {
    const ids = [...new Set(places.map(({ topicId }) => topicId))];
    const read = await this.#each(ids, async (shard, own) => {
      const here = new Set(own);
      const requests = places.filter(({ topicId }) => here.has(topicId));
      const standings = await this.#read(shard, "groups", requests);
      return requests.map((groupRef, at) => [groupRef, standings[at]] as const);
    });
    const byGroupRef = joined(read.flat(), mergeGroupStatus);
    return places.map((groupRef) => byGroupRef.get(groupRef));
  }

  async timeline(ids: TopicIds, { from, to, bins, scale }: TimeAxis) {
    const axis = { from, to, bins, scale };
    const now = this.#deps.clock.now();
    // The ids of the topics that a shard did not read before its time ran out.
    const unread = new Set<number>();
    const read = await this.#each(ids, async (shard, own) => {
      const lines = await this.#read(shard, "timeline", own, axis, now);
      for (const id of own.slice(lines.topics.length)) unread.add(id);
      return lines;
    });
    const lines = read.flatMap(({ topics }) => topics.map((each) => [each.topic, each] as const));
    const byName = joined(lines, mergeTimelines);
    const all = this.#find(ids).map(({ id, name }) =>
      unread.has(id) ? undefined : byName.get(name),
    );
    const end = all.includes(undefined) ? all.indexOf(undefined) : all.length;
    const topics = all.slice(0, end).filter((each) => each !== undefined);
    const complete = read.every((each) => each.complete);
    return { now, edges: read[0]?.edges ?? [], topics, complete };
  }

  search(ids: TopicIds, query: SearchQuery): Promise<SearchPage<FoundEvent>> {
    const { routes, clock } = this.#deps;
    return routes.run({ topics: () => this.#find(ids) }, async () => {
      const limit = resolvePageLimit(query.limit);
      const until = clock.monotonic() + SEARCH_MS;
      const runs = runsOf(this.#find(ids));
      let scanned = 0;
      for (const [at, run] of runs.entries()) {
        const page = await this.#search(run, query);
        scanned += page.scanned;
        const following = runs[at + 1]?.[0];
        if (page.next !== undefined || following === undefined) return { ...page, scanned };
        if (page.items.length === 0 && (page.scanned === 0 || clock.monotonic() < until)) continue;
        const next = encodePageToken([following.name, 0]);
        return { items: page.items, next, scanned, complete: page.items.length >= limit };
      }
      return this.#read(META_SHARD, "search", [], query);
    });
  }

  async life(topicId: number, id: string): Promise<EventStateAndHistory | undefined> {
    const read = await this.#each([topicId], (shard) => this.#read(shard, "life", topicId, id));
    const lives = read.filter((each) => each !== undefined);
    if (lives.length <= 1) return lives[0];
    const [whereabouts] = lives.flatMap((each) => each.whereabouts ?? []).sort(byRelevance);
    // Merge the event's history from all shards, because it stays on the old shard when a partition
    // moves.
    const notes = lives.flatMap(({ history }) => history);
    const history = mergeByKey(
      notes,
      (note) => note,
      (note) => note,
    );
    return { whereabouts, history: history.sort((a, b) => a.time - b.time) };
  }

  async deadLetters(ids: TopicIds, query: DeadLetterSearchQuery): Promise<DeadLetterPage> {
    const pages = await this.#each(ids, (shard, own) =>
      this.#read(shard, "deadLetters", own, query),
    );
    return mergeDeadLetterPages(pages, query);
  }

  async deadErrors(...[ids, filter]: Parameters<TopicMonitoringReader["deadErrors"]>) {
    const read = await this.#each(ids, (shard, own) =>
      this.#read(shard, "deadErrors", own, filter),
    );
    const parts = read.flatMap((each) => each.errors);
    const keyOf = ({ topic, group, pattern }: DeadLetterErrorSummary) => [topic, group, pattern];
    const errors = mostFrequentErrors(mergeByKey(parts, keyOf, mergeDeadLetterErrors));
    return { errors, complete: read.every(({ complete }) => complete) };
  }

  async schedules(...[ids, query]: Parameters<TopicMonitoringReader["schedules"]>) {
    const read = (shard: number, own: TopicIds) => this.#read(shard, "schedules", own, query);
    return mergeSchedulePages(
      await this.#each(this.#scheduled(ids), read),
      resolvePageLimit(query.limit),
    );
  }

  async runs(...[ids, query]: Parameters<TopicMonitoringReader["runs"]>) {
    const read = (shard: number, own: TopicIds) => this.#read(shard, "runs", own, query);
    const limit = Math.min(query.limit ?? Infinity, SCHEDULES_PER_RUNS_PAGE_MAX);
    return mergeSchedulePages(await this.#each(this.#scheduled(ids), read), limit);
  }

  async withLastRuns(...[schedules]: Parameters<TopicMonitoringReader["withLastRuns"]>) {
    const ids = this.#scheduled([...new Set(schedules.map(([topicId]) => topicId))]);
    const read = await this.#each(ids, async (shard, own) => {
      const here = new Set(own);
      const requests = schedules.filter(([topicId]) => here.has(topicId));
      const listed = await this.#read(shard, "withLastRuns", requests);
      return requests.map((each, at) => [each, listed[at]] as const);
    });
    const found = new Map(read.flat());
    return schedules.map((each) => found.get(each) ?? each[1]);
  }

  async checkGroup(
    ...[ids, filter]: Parameters<TopicMonitoringReader["checkGroup"]>
  ): Promise<void> {
    if (filter.topic === undefined || filter.group === undefined) return;
    await this.#each(ids, (shard, own) => this.#read(shard, "checkGroup", own, filter));
  }

  watch(topicId: number, watcher: EventWatcher): () => void {
    return startCrossShardTopicWatch(this.#deps, topicId, watcher);
  }

  step(task: BulkTaskRow) {
    const { routes, model } = this.#deps;
    const find = () => model.catalog.byId(task.topicId ?? 0);
    if (find()?.isWhole !== false && task.parts === undefined) return undefined;
    return routes.at(find, (topic) => {
      return runTaskStepOnShard(task, topic, (shard, own) => this.#read(shard, "step", own));
    });
  }

  async points(time: number) {
    const { routes, clock } = this.#deps;
    const read = routes.others.map((shard) => {
      return awaitWithTimeout(clock, POINTS_MS_MAX, this.#read(shard, "points", time)).catch(
        () => undefined,
      );
    });
    return (await Promise.all(read)).flatMap((points) => points ?? []);
  }

  async #search(run: readonly Topic[], query: SearchQuery): Promise<SearchPage<FoundEvent>> {
    const [topic] = run;
    if (topic?.homes === undefined)
      return this.#read(shardOfPartition(topic), "search", topicIdsOf(run), query);
    const requests = shardsOfTopic(topic).map((shard) =>
      this.#read(shard, "searchPart", topic.id, query),
    );
    const pages = (await Promise.all(requests)).filter((page) => page !== undefined);
    const scanned = pages.reduce((sum, page) => sum + page.scanned, 0);
    const byId = pages.flatMap(({ items, places }) => (places === undefined ? items : []));
    if (byId.length > 0) return { items: byId.slice(0, query.limit), scanned, complete: true };
    const ranked = pages.map((page) => ({ ...page, places: page.places ?? [] }));
    const { items, end, isFull } = mergePages(ranked, {
      limit: query.limit,
      bytesOf: estimateEventResponseBytes,
    });
    const complete = isFull || pages.every((page) => page.complete);
    return { items, ...(end && { next: end.token }), scanned, complete };
  }

  /**
   * Returns the topics that can have schedules: those that are not divided, and whose shard runs
   * the current software version.
   */
  #scheduled(ids: TopicIds): TopicIds {
    const whole = this.#find(ids).filter(({ homes }) => homes === undefined);
    return topicIdsOf(
      whole.filter((topic) =>
        this.#deps.links.shardSupports(shardOfPartition(topic), "topicRouting"),
      ),
    );
  }

  #find(ids: TopicIds): Topic[] {
    const { catalog } = this.#deps.model;
    return ids.map((id) => catalog.byId(id)).filter((topic) => topic !== undefined);
  }

  #read<Read extends Name>(
    shard: number,
    name: Read,
    ...args: Parameters<LocalTopicMonitoringReader[Read]>
  ) {
    return this.#deps.reads.call(shard, "read", name, args) as Promise<Result<Read>>;
  }

  /**
   * Calls `ask` for each shard with its subset of `ids`, or once for the meta shard if none of the
   * topics exist.
   */
  #each<T>(ids: TopicIds, ask: (shard: number, ids: TopicIds) => Promise<T>): Promise<T[]> {
    return this.#deps.routes.run({ topics: () => this.#find(ids) }, () => {
      const requests = Array.from(topicsByShard(this.#find(ids)), ([shard, own]) =>
        ask(shard, topicIdsOf(own)),
      );
      return Promise.all(requests.length === 0 ? [ask(META_SHARD, [])] : requests);
    });
  }
}

/** Merges the results that several shards have returned for the same key. */
function joined<Of, Part>(
  parts: readonly (readonly [Of, Part | undefined])[],
  join: (one: Part, other: Part) => Part,
): Map<Of, Part> {
  const all = new Map<Of, Part>();
  for (const [of, part] of parts) {
    const before = all.get(of);
    if (part !== undefined) all.set(of, before === undefined ? part : join(before, part));
  }
  return all;
}

/** Orders events with the same id: unfinished events first, and then the newest first. */
function byRelevance(a: EventInspection, b: EventInspection): number {
  const open = Number(isUnfinished(b.state)) - Number(isUnfinished(a.state));
  return open || b.event.createdAt - a.event.createdAt;
}

/** Groups consecutive topics that are on the same shard. A divided topic forms its own group. */
function runsOf(topics: readonly Topic[]): Topic[][] {
  const runs: Topic[][] = [];
  for (const topic of topics) {
    const last = runs.at(-1);
    const isWhole = topic.homes === undefined && last?.[0]?.homes === undefined;
    if (last !== undefined && isWhole && shardOfPartition(last[0]) === shardOfPartition(topic))
      last.push(topic);
    else runs.push([topic]);
  }
  return runs;
}

/**
 * Merges the shards' pages of dead letters. The result stops at the earliest end of an input page,
 * because that shard's later items are not known yet.
 */
export function mergeDeadLetterPages(
  pages: readonly DeadLetterPage[],
  query: DeadLetterSearchQuery,
): DeadLetterPage {
  const positionOf = (cursor: DeadLetterCursor) => {
    const parts = cursor.map((each) =>
      encodeKeyU48(query.order === "oldest" ? each : KEY_U48_MAX - each),
    );
    return { cursor, rank: parts.join("") };
  };
  const ranked = pages.map(({ items, places, next }) => {
    const end =
      next === undefined ? undefined : positionOf(decodePageToken(next, isDeadLetterCursor));
    return { items, places: places.map(positionOf), end };
  });
  const page = mergePages(ranked, { limit: query.limit, bytesOf: estimateEventResponseBytes });
  return {
    items: page.items,
    places: page.places.map(({ cursor }) => cursor),
    ...(page.end && { next: encodePageToken(page.end.cursor) }),
    scanned: pages.reduce((sum, { scanned }) => sum + scanned, 0),
    complete: page.isFull || pages.every(({ complete }) => complete),
  };
}
