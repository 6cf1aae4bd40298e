/**
 * Records topic and group statistics over time. They are written as points to the database
 * `_server`, so any time-series tool can chart them:
 *
 *   topics   tags namespace, topic          published, fired (in the interval); pending
 *   lag      tags namespace, topic, group   acknowledged, failed, died (in the interval);
 *                                           waiting, retrying, out, dead; age (seconds)
 *
 * A point's time is the start of its interval. Points whose fields are all 0 are skipped, so a
 * server without events writes nothing. Beyond RATE_POINTS_PER_INTERVAL_MAX, the remaining topics
 * of each namespace are summed into points without topic and group tags.
 *
 * If the write of an interval is refused, for example by a full disk, its counts are added to the
 * next interval's, so that sums over time stay correct.
 *
 * A topic without points is not visited again until it changes. If it only has pending events, it
 * is *resting*, and only their number is read.
 */
import { isCronosError, toCronosError } from "../../base/errors.ts";
import { isPartlyApplied, outcomeOfFailedCall } from "../../base/outcome.ts";
import type { Group } from "../../models/events/groups/group.ts";
import { TOPICS_MAX } from "../../models/events/topics/topic.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import type { Timer } from "../../ports/clock.ts";
import { UpkeepPacer } from "../../ports/upkeep-pacer.ts";
import type { WarningThrottle } from "../common/warning-throttle.ts";
import type { Point } from "../series/results/point-lines.ts";
import { serverStatsDatabaseName } from "../series/state/server-database.ts";
import type { SeriesApi } from "../series/statements/series-api.ts";
import type { MonitorDependencies } from "./budget.ts";
import { groupStatus } from "./topic-status.ts";
import { currentGroupsOfTopic, nonPrivateGroupsOfTopic } from "./access-filter.ts";

const RETENTION = "7d";
/** The maximum number of individual points per interval. The oldest topics get them first. */
export const RATE_POINTS_PER_INTERVAL_MAX = 2000;
/** The fields that count what has happened in an interval. The others are sampled at its end. */
const countFields = new Set(["published", "fired", "acknowledged", "failed", "died"]);

export interface EventRateRecorderDependencies extends MonitorDependencies {
  readonly series: (database: string) => SeriesApi;
  /** Returns a namespace's name, or undefined if it has been removed. */
  readonly namespaceName: (id: number) => string | undefined;
  readonly warnings: WarningThrottle;
  /** Fetches the points for topics on other shards. */
  readonly awayPoints?: (time: number) => Promise<readonly StatisticsPoint[]> | undefined;
}

type Totals = Readonly<Record<string, number>>;

export interface StatisticsPoint {
  readonly measurement: string;
  readonly tags: Readonly<Record<string, string>> & { readonly namespace: string };
  readonly fields: Totals;
  readonly time: number;
}

export class EventRateRecorder {
  /** The recording interval, or 0 if recording is off. */
  intervalMs = 0;
  readonly #deps: EventRateRecorderDependencies;
  /** The cumulative totals at the start of the current interval. */
  readonly #totals = new WeakMap<Topic | Group, Totals>();
  /** The ids of the topics that may have points. Undefined stands for all topics. */
  #active: Set<number> | undefined;
  /** The number of pending events of each resting topic, by id. */
  readonly #resting = new Map<number, number>();
  /** The counts of the intervals whose write was refused. */
  #unwritten: readonly StatisticsPoint[] = [];
  #timer: Timer | undefined;
  #writing: Promise<void> | undefined;
  #lastTime = 0;

  constructor(deps: EventRateRecorderDependencies) {
    this.#deps = deps;
    deps.model.lifecycle.onChanged = (topicId) => {
      this.#resting.delete(topicId);
      // If points are no longer requested, the ids of deleted topics must not accumulate.
      if ((this.#active?.add(topicId).size ?? 0) > TOPICS_MAX) this.#active = undefined;
    };
  }

  record(intervalMs: number): void {
    const { model } = this.#deps;
    this.#timer?.cancel();
    this.intervalMs = intervalMs;
    this.#active = undefined;
    this.#resting.clear();
    if (intervalMs === 0) return;
    for (const topic of model.catalog.topics()) {
      this.#totals.set(topic, totalsOf(topic));
      for (const group of nonPrivateGroupsOfTopic(model, topic))
        this.#totals.set(group, { ...group.totals });
    }
    this.#wait();
  }

  async close(): Promise<void> {
    this.record(0);
    await this.#writing;
  }

  #wait(): void {
    const { clock, warnings } = this.#deps;
    const { intervalMs } = this;
    this.#timer = clock.after(intervalMs - (clock.now() % intervalMs), () => {
      const time = (Math.round(clock.now() / intervalMs) - 1) * intervalMs;
      this.#writing = this.#write(time)
        .catch((thrown: unknown) => {
          // Do not warn if the database is closed, or unwritable, which has already been logged.
          if (this.#deps.shard.cause !== undefined || isCronosError(thrown, "CLOSED")) return;
          warnings.warn("rates", `Rates could not be recorded: ${toCronosError(thrown).message}`);
        })
        .then(() => {
          this.#timer?.cancel();
          if (this.intervalMs > 0) this.#wait();
        });
    });
  }

  /**
   * Returns the local topics' points for the interval that started at `time` and has just ended.
   */
  async pointsAt(time: number): Promise<StatisticsPoint[]> {
    const { clock, model, namespaceName } = this.#deps;
    const pacer = new UpkeepPacer(clock, "recording of rates");
    const points: StatisticsPoint[] = [];
    const rests = new PointSums();
    const restingByNamespace = new Map<number, number>();
    const active = (this.#active ??= new Set(Array.from(model.catalog.topics(), ({ id }) => id)));
    for (const id of Uint32Array.from(active).toSorted()) {
      const topic = model.catalog.byId(id);
      const hasRoom = points.length < RATE_POINTS_PER_INTERVAL_MAX;
      if (!hasRoom && topic !== undefined && this.#resting.get(id) === topic.pending) {
        const { namespaceId, pending } = topic;
        restingByNamespace.set(namespaceId, (restingByNamespace.get(namespaceId) ?? 0) + pending);
      } else {
        // A change during a pause makes the topic active again.
        active.delete(id);
        const own = topic === undefined ? [] : await this.#pointsOf(topic, time, pacer);
        if (!active.has(id)) this.#noteIfResting(id, own);
        if (own.length > 0) active.add(id);
        for (const each of own) {
          if (hasRoom) points.push(each);
          else rests.add(each, { namespace: each.tags.namespace });
        }
      }
      if (pacer.isSliceOver()) await this.#pause(pacer);
    }
    for (const [namespaceId, pending] of restingByNamespace) {
      const tags = { namespace: namespaceName(namespaceId) ?? "" };
      rests.add(
        { measurement: "topics", tags, fields: { published: 0, fired: 0, pending }, time },
        tags,
      );
    }
    return [...points, ...rests.points];
  }

  #noteIfResting(id: number, points: readonly StatisticsPoint[]): void {
    const { published, fired, pending } = (points.length === 1 && points[0]?.fields) || {};
    if (published === 0 && fired === 0 && pending !== undefined) this.#resting.set(id, pending);
    else this.#resting.delete(id);
  }

  async #write(time: number): Promise<void> {
    // Skip an interval that is already recorded, which happens if the timer fires slightly early.
    if (time === this.#lastTime) return;
    this.#lastTime = time;
    const own = await this.pointsAt(time);
    // Sum the points with equal tags, because each shard reports its own part of a divided topic.
    const sums = new PointSums();
    const others = (await this.#deps.awayPoints?.(time)) ?? [];
    for (const point of [...own, ...others]) sums.add(point, point.tags);
    for (const point of this.#unwritten) sums.add({ ...point, time }, point.tags);
    this.#unwritten = [];
    const { points } = sums;
    if (points.length === 0) return;
    await this.#store(points).catch((error: unknown) => {
      if (wasRefused(error)) this.#unwritten = countsOf(points);
      throw error;
    });
  }

  async #store(points: readonly Point[]): Promise<void> {
    const database = this.#deps.series(serverStatsDatabaseName);
    await database.write(points).catch(async (error: unknown) => {
      if (!isCronosError(error, "NOT_FOUND")) throw error;
      await database.query(
        `CREATE DATABASE ${serverStatsDatabaseName} WITH DURATION ${RETENTION} NAME week`,
      );
      await database.write(points);
    });
  }

  async #pause(pacer: UpkeepPacer): Promise<void> {
    await pacer.nextSlice();
    this.#deps.model.reads.checkOpen();
  }

  async #pointsOf(topic: Topic, time: number, pacer: UpkeepPacer): Promise<StatisticsPoint[]> {
    const { model, clock, namespaceName } = this.#deps;
    const tags = {
      namespace: namespaceName(topic.namespaceId) ?? "",
      topic: toTagValue(topic.name),
    };
    // After a topic move or a non-meta shard's restart, count from the current totals, because
    // earlier activity has already been recorded.
    const isOld = topic.hasArrived || model.catalog.firstGroupId !== undefined;
    if (isOld && !this.#totals.has(topic)) this.#totals.set(topic, totalsOf(topic));
    const own = this.#growth(topic, totalsOf(topic));
    own["pending"] = topic.pending;
    const points: StatisticsPoint[] = [{ measurement: "topics", tags, fields: own, time }];
    for (const group of currentGroupsOfTopic(model, topic)) {
      const { waiting, retrying, out, dead, oldestDueAt, totals } = groupStatus(this.#deps, group);
      const age = Math.max(0, clock.now() - (oldestDueAt ?? Infinity)) / 1000;
      const fields = { ...this.#growth(group, totals), waiting, retrying, out, dead, age };
      const groupTags = { ...tags, group: toTagValue(group.name) };
      points.push({ measurement: "lag", tags: groupTags, fields, time });
      if (pacer.isSliceOver()) await this.#pause(pacer);
    }
    return points.filter(({ fields }) => Object.values(fields).some((value) => value !== 0));
  }

  #growth(of: Topic | Group, totals: Totals): Record<string, number> {
    const before = this.#totals.get(of) ?? {};
    this.#totals.set(of, totals);
    const growth: Record<string, number> = {};
    for (const name in totals)
      growth[name] = Math.max(0, (totals[name] ?? 0) - (before[name] ?? 0));
    return growth;
  }
}

/** Sums points with the same measurement and tags. */
class PointSums {
  readonly #sums = new Map<string, StatisticsPoint & { fields: Record<string, number> }>();

  get points(): StatisticsPoint[] {
    return [...this.#sums.values()];
  }

  add({ measurement, fields, time }: StatisticsPoint, tags: StatisticsPoint["tags"]): void {
    // No tag contains a line break.
    const key = `${measurement}\n${tags.namespace}\n${tags["topic"] ?? ""}\n${tags["group"] ?? ""}`;
    const sums = this.#sums.get(key)?.fields;
    if (sums === undefined)
      return void this.#sums.set(key, { measurement, tags, fields: { ...fields }, time });
    for (const name in fields) {
      const [sum, value] = [sums[name] ?? 0, fields[name] ?? 0];
      sums[name] = name === "age" ? Math.max(sum, value) : sum + value;
    }
  }
}

/** Returns whether none of the points was stored, so that carrying them over counts nothing twice. */
function wasRefused(error: unknown): boolean {
  if (!isCronosError(error) || error.kind !== "retry") return false;
  return !isPartlyApplied(error) && outcomeOfFailedCall(error) !== "unknown";
}

/** Returns the points' counts. Their number is limited like that of an interval's own points. */
function countsOf(points: readonly StatisticsPoint[]): StatisticsPoint[] {
  const sums = new PointSums();
  let added = 0;
  for (const point of points) {
    const counts = Object.entries(point.fields).filter(([name]) => countFields.has(name));
    if (counts.every(([, count]) => count === 0)) continue;
    const { tags } = point;
    const hasRoom = added++ < RATE_POINTS_PER_INTERVAL_MAX;
    const fields = Object.fromEntries(counts);
    sums.add({ ...point, fields }, hasRoom ? tags : { namespace: tags.namespace });
  }
  return sums.points;
}

function totalsOf({ partitions }: Topic): Totals {
  return {
    published: partitions.reduce((sum, { nextOffset }) => sum + nextOffset, 0),
    fired: partitions.reduce((sum, { nextSequence }) => sum + nextSequence, 0),
  };
}

/** Converts a name to a tag value, replacing the characters that line protocol cannot represent. */
export function toTagValue(name: string): string {
  return name.replaceAll(/[\\\n\r]/g, "\ufffd");
}
