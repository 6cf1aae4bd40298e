/**
 * Converts a command's arguments to the event filter that the server's searches and tasks accept.
 */
import type { ParsedArguments } from "../arguments.ts";
import { usageError } from "../failures.ts";
import type { QueryParameters } from "../../http-client.ts";

export interface TimeRange {
  readonly from: number | undefined;
  readonly to: number | undefined;
}

export interface EventFilter extends TimeRange {
  readonly topic: string | undefined;
  readonly group: string | undefined;
  readonly id: string | undefined;
  readonly prefix: string | undefined;
  readonly text: string | undefined;
  readonly state: string | undefined;
  readonly error: string | undefined;
  readonly meta: Readonly<Record<string, string>> | undefined;
}

export function eventFilterFromArguments(given: ParsedArguments): EventFilter {
  return {
    topic: given.text("topic"),
    group: given.text("group"),
    id: given.text("id"),
    prefix: given.text("prefix"),
    text: given.text("text"),
    state: given.text("state"),
    error: given.text("error"),
    meta: given.tags.size === 0 ? undefined : Object.fromEntries(given.tags),
    ...timeRangeFromArguments(given),
  };
}

export function filterToQuery({ meta = {}, ...rest }: EventFilter): QueryParameters {
  const tags = Object.entries(meta).map(([name, value]) => [`meta.${name}`, value] as const);
  return { ...rest, ...Object.fromEntries(tags) };
}

export function timeRangeFromArguments(given: ParsedArguments): TimeRange {
  const now = Date.now();
  const next = given.number("next");
  const last = given.number("last");
  const edge = next === undefined && last === undefined ? undefined : now;
  const from = last === undefined ? (given.number("from") ?? edge) : Math.max(0, now - last);
  const to = next === undefined ? (given.number("to") ?? edge) : now + next;
  if (from !== undefined && to !== undefined && from >= to) {
    throw usageError("The time range is empty: its end must be after its start");
  }
  return { from, to };
}
