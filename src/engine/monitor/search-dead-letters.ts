/**
 * Searches dead letters across groups in order of their final failure, and summarizes their errors.
 */
import { StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { Group } from "../../models/events/groups/group.ts";
import { decodeEvent } from "../../models/events/messages/stored-event.ts";
import { DeadLetterScan } from "../../models/events/monitor/dead-scan.ts";
import type { DeadLetterCursor, DeadLetterMatch } from "../../models/events/monitor/dead-scan.ts";
import type { DeadLetter } from "../events/events-api.ts";
import { TimeBudget } from "./budget.ts";
import type { MonitorDependencies } from "./budget.ts";
import { buildDeadLetterScan, requireDeadLettersIndexed } from "./filter.ts";
import type { EventFilter } from "./filter.ts";
import {
  areBoundedIntegers,
  decodePageToken,
  pageTokenFieldLimits,
  encodePageToken,
} from "./page-token.ts";
import { SearchPageBuilder } from "./search-events.ts";
import type { WithPayloadSize, PageQuery, SearchPage } from "./search-events.ts";

const ERRORS_MAX = 1000;
/** What one summary counts toward a step. */
const ERROR_BYTES = 256;

export interface DeadLetterSearchQuery extends Omit<EventFilter, "states">, PageQuery {
  readonly order?: "oldest" | "newest" | undefined;
}

/** A summary of a group's dead letters whose errors share a pattern. */
export interface DeadLetterErrorSummary {
  readonly topic: string;
  readonly group: string;
  readonly pattern: string;
  readonly count: number;
  readonly firstAt: number;
  readonly lastAt: number;
  readonly example: string;
}

export interface DeadLetterPage extends SearchPage<WithPayloadSize<DeadLetter>> {
  /** The scan position of each item. */
  readonly places: readonly DeadLetterCursor[];
}

/** `findGroups` returns the groups to search that have dead letters. */
export async function searchDeadLetters(
  deps: MonitorDependencies,
  findGroups: () => Promise<readonly Group[]>,
  query: DeadLetterSearchQuery,
): Promise<DeadLetterPage> {
  const { shard, model } = deps;
  const startScan = async (cursor: DeadLetterCursor | undefined): Promise<DeadLetterScan> => {
    const startedAt = shard.now;
    const groups = await findGroups();
    requireDeadLettersIndexed(groups);
    const scanQuery = buildDeadLetterScan(groups, query, query.order !== "oldest");
    const started = new DeadLetterScan(scanQuery, { cursor, startedAt });
    await model.reads.steps(started.prepare(() => shard.tip));
    return started;
  };
  const page = new SearchPageBuilder<DeadLetter>(query);
  const cursors: DeadLetterCursor[] = [];
  const take = (found: DeadLetterMatch): boolean => {
    const { failed, group, partition, offset } = found;
    const textBytes = Buffer.byteLength(failed.error) + Buffer.byteLength(failed.stack ?? "");
    if (!page.add(deadLetterOf(found), textBytes)) return false;
    return cursors.push([failed.deadAt, group.id, partition, offset]) > 0;
  };
  let cursor =
    query.after === undefined ? undefined : decodePageToken(query.after, isDeadLetterCursor);
  let scan = await startScan(cursor);
  const budget = new TimeBudget(deps);
  let scanned = 0;
  for (;;) {
    const slice = scan.readSlice(shard.tip, take);
    scanned += slice.scanned;
    cursor = slice.next;
    if (slice.isOver) return { items: page.items, places: cursors, scanned, complete: true };
    const complete = page.isFull || page.hasLimit;
    if (complete || !(await budget.mayContinue())) {
      return {
        items: page.items,
        places: cursors,
        next: encodePageToken(cursor),
        scanned,
        complete,
      };
    }
    if (scan.isOutdated) scan = await startScan(cursor);
  }
}

/** Returns the error summaries from the groups' tallies, most frequent first. */
export function* summarizeDeadLetterErrors(
  groups: readonly Group[],
): Steps<DeadLetterErrorSummary[]> {
  let errors: DeadLetterErrorSummary[] = [];
  const meter = new StepMeter();
  for (const { topic, name, deadTally } of groups) {
    const before = errors.length;
    for (const [pattern, counted] of deadTally?.sums.byPattern ?? [])
      errors.push({ topic: topic.name, group: name, pattern, ...counted });
    const isStepOver = meter.add(ERROR_BYTES * (errors.length - before));
    if (errors.length >= 2 * ERRORS_MAX) errors = mostFrequentErrors(errors);
    if (isStepOver) yield;
  }
  return mostFrequentErrors(errors);
}

export function mostFrequentErrors(
  errors: readonly DeadLetterErrorSummary[],
): DeadLetterErrorSummary[] {
  return errors.toSorted((a, b) => b.count - a.count || b.lastAt - a.lastAt).slice(0, ERRORS_MAX);
}

export function deadLetterOf({ group, partition, offset, failed }: DeadLetterMatch): DeadLetter {
  const { event: bytes, createdAt, failures, error, stack, deadAt } = failed;
  const event = decodeEvent({ bytes, partition, offset, createdAt });
  const letter = { ...event, group: group.name, attempts: failures, lastError: error, deadAt };
  return stack === undefined ? letter : { ...letter, stack };
}

export function isDeadLetterCursor(value: unknown): value is DeadLetterCursor {
  const { time, group, partition } = pageTokenFieldLimits;
  return areBoundedIntegers(value, [time, group, partition, time]);
}
