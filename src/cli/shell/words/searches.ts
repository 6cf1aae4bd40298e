/** Implements the `pending`, `find` and `dead` commands, which fetch their results page by page. */
import type {
  DeadLetterResponse,
  DeadLetterErrorResponse,
  EventResponse,
  SearchResponse,
} from "../responses.ts";
import type { ParsedArguments } from "../arguments.ts";
import {
  countColumn,
  payloadText,
  printList,
  tagsText,
  textColumn,
  timeColumn,
} from "../columns.ts";
import { usageError } from "../failures.ts";
import { apiPath } from "../shell-http-client.ts";
import type { QueryParameters } from "../../http-client.ts";
import { countWithNoun } from "../human-readable.ts";
import type { CommandContext } from "../session.ts";
import type { Column } from "../table.ts";
import { pollUntilComplete, stillCountingMessage } from "../waiting.ts";
import { eventFilterFromArguments, filterToQuery } from "./filter.ts";

const TABLE_PAGE_ROWS = 100;
const PIPED_PAGE_ROWS = 1000;
/** The number of payload bytes to fetch for a table, which is more than one line can show. */
const PAYLOAD_BYTES_MAX = 400;

const eventColumns: readonly Column<EventResponse>[] = [
  textColumn("topic", (row) => row.topic),
  textColumn("id", (row) => row.id),
  timeColumn("due", (row) => row.dueAt),
  textColumn("state", (row) => row.state),
  textColumn("tags", (row) => tagsText(row.meta)),
  { name: "payload", value: payloadText, shown: shownPayload },
];

export function pending(run: CommandContext, given: ParsedArguments): Promise<void> {
  return printList<EventResponse>(run, {
    pages: search(run, given, { path: apiPath`events`, query: { state: "pending" } }),
    columns: withoutKnown(run, given, eventColumns).filter(({ name }) => name !== "state"),
    empty: "No pending events",
  });
}

export function find(run: CommandContext, given: ParsedArguments): Promise<void> {
  return printList<EventResponse>(run, {
    pages: search(run, given, { path: apiPath`events` }),
    columns: withoutKnown(run, given, eventColumns),
    empty: "No such events",
  });
}

export function dead(run: CommandContext, given: ParsedArguments): Promise<void> {
  if (given.has("by")) return deadByError(run, given);
  return printList<DeadLetterResponse>(run, {
    pages: search(run, given, { path: apiPath`dead-letters` }),
    columns: withoutKnown<DeadLetterResponse>(run, given, [
      textColumn("topic", (row) => row.topic),
      textColumn("group", (row) => row.group),
      textColumn("id", (row) => row.id),
      timeColumn("died", (row) => row.deadAt),
      countColumn("attempts", (row) => row.attempts),
      textColumn("error", (row) => row.lastError),
    ]),
    empty: "No dead letters",
  });
}

async function deadByError(run: CommandContext, given: ParsedArguments): Promise<void> {
  const taken = ["topic", "group", "by", "limit", "json", "yes"];
  const other = [...given.values.keys(), ...given.tags.keys()].find((name) => {
    return !taken.includes(name) || given.tags.has(name);
  });
  if (other !== undefined)
    throw usageError(`by error counts a whole topic or group: leave out ${other}`);
  const scope = { topic: given.text("topic"), group: given.text("group") };
  const errors = await readDeadLetterErrors(run, scope);
  await printList<DeadLetterErrorResponse>(run, {
    pages: [errors.slice(0, given.number("limit"))],
    columns: withoutKnown<DeadLetterErrorResponse>(run, given, [
      countColumn("count", (row) => row.count),
      textColumn("topic", (row) => row.topic),
      textColumn("group", (row) => row.group),
      textColumn("error", (row) => row.pattern),
      timeColumn("first", (row) => row.firstAt),
      timeColumn("last", (row) => row.lastAt),
    ]),
    empty: "No dead letters",
  });
}

export async function readDeadLetterErrors(
  run: CommandContext,
  scope: QueryParameters = {},
): Promise<readonly DeadLetterErrorResponse[]> {
  const ask = (): Promise<{ errors: DeadLetterErrorResponse[]; complete: boolean }> => {
    return run.get(apiPath`dead-letters/errors`, scope);
  };
  return (await pollUntilComplete(run, ask, stillCountingMessage)).errors;
}

/**
 * Hides the topic and group columns if the user specified them. Machine-readable formats always
 * keep all columns.
 */
function withoutKnown<Row>(
  { format }: CommandContext,
  given: ParsedArguments,
  columns: readonly Column<Row>[],
): readonly Column<Row>[] {
  if (format !== "table") return columns;
  return columns.filter(({ name }) => !((name === "topic" || name === "group") && given.has(name)));
}

async function* search<Item>(
  run: CommandContext,
  given: ParsedArguments,
  { path, query }: { readonly path: string; readonly query?: QueryParameters },
): AsyncGenerator<readonly Item[]> {
  const isForPeople = run.format === "table";
  const searchQuery = {
    ...filterToQuery(eventFilterFromArguments(given)),
    ...query,
    order: given.text("order"),
    payloadBytesMax: isForPeople && !run.isExpanded ? PAYLOAD_BYTES_MAX : undefined,
  };
  let left = given.number("limit") ?? Infinity;
  let scanned = 0;
  let after: string | undefined;
  do {
    const limit = Math.min(left, isForPeople ? TABLE_PAGE_ROWS : PIPED_PAGE_ROWS);
    const page: SearchResponse<Item> = await run.get(path, { ...searchQuery, limit, after });
    yield page.items;
    left -= page.items.length;
    scanned += page.scanned;
    after = page.next;
    if (after !== undefined && page.items.length < limit)
      run.screen.progress(`Looked at ${countWithNoun(scanned, "event")}`);
  } while (after !== undefined && left > 0);
}

function shownPayload(event: EventResponse): string {
  const { payload, payloadBase64 = "", payloadBytes = 0 } = event;
  const bytes = Buffer.byteLength(
    payload ?? payloadBase64,
    payload === undefined ? "base64" : "utf8",
  );
  return payloadText(event) + (bytes < payloadBytes ? "…" : "");
}
