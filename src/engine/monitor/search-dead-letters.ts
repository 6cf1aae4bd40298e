/**
 * Searches dead letters across groups in order of their final failure, and summarizes their errors.
 */
import type { Group } from "../../models/events/groups/group.ts";
import { decodeEvent } from "../../models/events/messages/stored-event.ts";
import { scanDeadLetterSlice } from "../../models/events/monitor/dead-scan.ts";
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

export async function searchDeadLetters(
  deps: MonitorDependencies,
  groups: readonly Group[],
  query: DeadLetterSearchQuery,
): Promise<DeadLetterPage> {
  requireDeadLettersIndexed(groups);
  const scan = buildDeadLetterScan(groups, query, query.order !== "oldest");
  const page = new SearchPageBuilder<DeadLetter>(query);
  const cursors: DeadLetterCursor[] = [];
  const take = (found: DeadLetterMatch): boolean => {
    const { failed, group, partition, offset } = found;
    const textBytes = Buffer.byteLength(failed.error) + Buffer.byteLength(failed.stack ?? "");
    if (!page.add(deadLetterOf(found), textBytes)) return false;
    return cursors.push([failed.deadAt, group.id, partition, offset]) > 0;
  };
  const budget = new TimeBudget(deps);
  let cursor =
    query.after === undefined ? undefined : decodePageToken(query.after, isDeadLetterCursor);
  let scanned = 0;
  for (;;) {
    const slice = scanDeadLetterSlice(deps.shard.tip, scan, { cursor, take });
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
  }
}

/** Returns the error summaries from the groups' tallies, most frequent first. */
export function summarizeDeadLetterErrors(groups: readonly Group[]): DeadLetterErrorSummary[] {
  const errors = groups.flatMap(({ topic, name, deadTally }) => {
    return Array.from(deadTally?.sums.byPattern ?? [], ([pattern, counted]) => {
      return { topic: topic.name, group: name, pattern, ...counted };
    });
  });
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
