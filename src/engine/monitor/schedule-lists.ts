/** Lists schedules in pages, sorted by topic and name, with their recent and upcoming runs. */
import type { Key } from "../../base/key.ts";
import { nextCronInstant } from "../../models/events/schedules/cron.ts";
import { readPastRuns } from "../../models/events/schedules/past-runs.ts";
import type { PastRun } from "../../models/events/schedules/past-runs.ts";
import { readSchedule } from "../../models/events/schedules/schedules.ts";
import {
  estimateEventResponseBytes,
  PageByteBudget,
} from "../../models/events/topics/page-size.ts";
import {
  scheduleKey,
  nameFromScheduleKey,
  topicIdFromScheduleKey,
} from "../../models/events/topics/rows.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { resolvePageLimit } from "../common/page.ts";
import type { Schedule } from "../events/events-api.ts";
import { TimeBudget } from "./budget.ts";
import type { MonitorDependencies } from "./budget.ts";
import { decodePageToken, encodePageToken } from "./page-token.ts";

export const SCHEDULES_PER_RUNS_PAGE_MAX = 50;
/** The maximum number of past runs, and of planned runs, listed per schedule. */
const RUNS_MAX = 100;
/** The number of names scanned between two checks of the time budget. */
const SLICE_NAMES = 1024;

export interface SchedulesQuery {
  readonly topic?: string | undefined;
  readonly name?: string | undefined;
  /** Text to find in the schedule's name or topic, ignoring case. */
  readonly search?: string | undefined;
  readonly limit?: number | undefined;
  readonly after?: string | undefined;
}

export interface SchedulesPage<Item> {
  readonly schedules: readonly Item[];
  readonly next?: string | undefined;
  /** The number of matching schedules across all pages. */
  readonly total: number;
}

export type LastRun = Pick<PastRun, "at" | "outcome">;
export type ListedSchedule = Schedule & { readonly lastRun?: LastRun };

export interface ScheduleRuns {
  readonly topic: string;
  readonly name: string;
  /** The runs, oldest first. */
  readonly runs: readonly PastRun[];
  /** True if the time range contains more runs than are listed. */
  readonly isCut: boolean;
}

export interface ScheduleRunsQuery extends SchedulesQuery {
  readonly from: number;
  readonly to: number;
}

type Position = readonly [topic: string, name: string];

export function listSchedules(
  deps: MonitorDependencies,
  topics: readonly Topic[],
  query: SchedulesQuery,
): Promise<SchedulesPage<ListedSchedule>> {
  const byteBudget = new PageByteBudget();
  return pageOf(deps, { topics, query }, (schedule, key) => {
    const fits = byteBudget.take(estimateEventResponseBytes({ ...schedule, id: schedule.name }));
    return fits ? withLastRun(deps.shard.tip, schedule, key) : undefined;
  });
}

export function listScheduleRuns(
  deps: MonitorDependencies,
  topics: readonly Topic[],
  { limit = SCHEDULES_PER_RUNS_PAGE_MAX, ...span }: ScheduleRunsQuery,
): Promise<SchedulesPage<ScheduleRuns>> {
  const query = { ...span, limit: Math.min(limit, SCHEDULES_PER_RUNS_PAGE_MAX) };
  return pageOf(deps, { topics, query }, (schedule, key) => {
    const past = runsBefore(readPastRuns(deps.shard.tip, { ...schedule, key }, span.to), span.from);
    const planned = plannedRuns(schedule, span);
    const runs = [...past.runs, ...planned.runs].sort((a, b) => a.at - b.at);
    return { topic: schedule.topic, name: schedule.name, runs, isCut: past.isCut || planned.isCut };
  });
}

export function withLastRun(view: ReadView, schedule: Schedule, key: Key): ListedSchedule {
  const [last] = readPastRuns(view, { ...schedule, key }, Infinity);
  if (last === undefined) return schedule;
  return { ...schedule, lastRun: { at: last.at, outcome: last.outcome } };
}

/** Merges pages from several shards. The result ends where the earliest-ending page does. */
export function mergeSchedulePages<Item extends Pick<Schedule, "topic" | "name">>(
  pages: readonly SchedulesPage<Item>[],
  limit: number,
): SchedulesPage<Item> {
  const ends = pages.flatMap(({ next }) =>
    next === undefined ? [] : [decodePageToken(next, isPosition)],
  );
  const [end] = ends.sort((a, b) => compare(...a, b));
  const all = pages
    .flatMap(({ schedules }) => schedules)
    .filter(({ topic, name }) => end === undefined || compare(topic, name, end) <= 0)
    .sort((a, b) => compare(a.topic, a.name, [b.topic, b.name]));
  const last = all.length > limit ? all[limit - 1] : undefined;
  const next = last === undefined ? end : [last.topic, last.name];
  const total = pages.reduce((sum, page) => sum + page.total, 0);
  return { schedules: all.slice(0, limit), total, next: next && encodePageToken(next) };
}

type SomeRuns = Pick<ScheduleRuns, "runs" | "isCut">;

function runsBefore(latestFirst: Generator<PastRun, boolean>, from: number): SomeRuns {
  const runs: PastRun[] = [];
  for (;;) {
    const next = latestFirst.next();
    if (next.done === true) return { runs, isCut: next.value };
    if (next.value.at < from) return { runs, isCut: false };
    if (runs.length === RUNS_MAX) return { runs, isCut: true };
    runs.push(next.value);
  }
}

function plannedRuns(
  schedule: Schedule,
  { from, to }: Pick<ScheduleRunsQuery, "from" | "to">,
): SomeRuns {
  const { nextAt } = schedule;
  const runs: PastRun[] = [];
  let at = nextAt === undefined || nextAt >= from ? nextAt : nextCronInstant(schedule, from - 1);
  for (; at !== undefined && at < to; at = nextCronInstant(schedule, at)) {
    if (runs.length === RUNS_MAX) return { runs, isCut: true };
    runs.push({ at, outcome: "planned" });
  }
  return { runs, isCut: false };
}

interface Search {
  readonly topics: readonly Topic[];
  readonly query: SchedulesQuery;
}

/** Builds a page. It ends at the limit, when `itemOf` returns undefined, or when time runs out. */
async function pageOf<Item>(
  deps: MonitorDependencies,
  search: Search,
  itemOf: (schedule: Schedule, key: Key) => Item | undefined,
): Promise<SchedulesPage<Item>> {
  const limit = resolvePageLimit(search.query.limit);
  const { found, total } = await firstNames(deps, search, limit + 1);
  const budget = new TimeBudget(deps);
  const schedules: Item[] = [];
  let taken = 0;
  for (const { topic, name } of found.slice(0, limit)) {
    const key = scheduleKey(topic.id, name);
    const schedule = readSchedule(deps.shard.tip, key);
    const item = schedule && itemOf(schedule, key);
    if (schedule !== undefined && item === undefined) break;
    if (item !== undefined) schedules.push(item);
    taken++;
    if (!(await budget.mayContinue())) break;
  }
  const last = taken < found.length ? found[taken - 1] : undefined;
  return {
    schedules,
    total,
    next: last && encodePageToken([last.topic.name, last.name] satisfies Position),
  };
}

interface Named {
  readonly topic: Topic;
  readonly name: string;
}

/**
 * Finds the first `count` matches. It scans the in-memory names (at most 100,000) rather than the
 * rows, which contain payloads.
 */
async function firstNames(deps: MonitorDependencies, { topics, query }: Search, count: number) {
  const after = query.after === undefined ? undefined : decodePageToken(query.after, isPosition);
  const text = query.search?.toLowerCase() ?? "";
  const has = (name: string): boolean => text === "" || name.toLowerCase().includes(text);
  const byId = new Map(topics.map((topic) => [topic.id, { topic, hasText: has(topic.name) }]));
  const budget = new TimeBudget(deps, Infinity);
  let found: Named[] = [];
  /** The largest of the current candidates. Names after it can be skipped. */
  let edge: Named | undefined;
  let total = 0;
  let looked = 0;
  for (const key of deps.model.schedules.keys) {
    if (++looked % SLICE_NAMES === 0) await budget.mayContinue();
    const { topic, hasText } = byId.get(topicIdFromScheduleKey(key)) ?? {};
    if (topic === undefined) continue;
    const name = nameFromScheduleKey(key);
    if ((query.name ?? name) !== name || !(hasText === true || has(name))) continue;
    total++;
    if (after !== undefined && compare(topic.name, name, after) <= 0) continue;
    if (edge !== undefined && inOrder({ topic, name }, edge) > 0) continue;
    if (found.push({ topic, name }) < 2 * count) continue;
    found = found.sort(inOrder).slice(0, count);
    edge = found.at(-1);
  }
  return { found: found.sort(inOrder).slice(0, count), total };
}

function inOrder(a: Named, b: Named): number {
  return compare(a.topic.name, a.name, [b.topic.name, b.name]);
}

function compare(topic: string, name: string, [otherTopic, otherName]: Position): number {
  if (topic !== otherTopic) return topic < otherTopic ? -1 : 1;
  return Number(name > otherName) - Number(name < otherName);
}

function isPosition(value: unknown): value is Position {
  const isPair = Array.isArray(value) && value.length === 2;
  return isPair && value.every((each) => typeof each === "string");
}
