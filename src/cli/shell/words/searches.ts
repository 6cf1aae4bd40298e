/** Implements the `pending`, `find` and `dead` commands, which fetch their results page by page. */
import type { DeadLetterAnswer, ErrorAnswer, EventAnswer, SearchAnswer } from "../answers.ts";
import type { Arguments } from "../arguments.ts";
import {
  countColumn,
  payloadText,
  printList,
  tagsText,
  textColumn,
  timeColumn,
} from "../columns.ts";
import { wrongUse } from "../failures.ts";
import { apiPath } from "../http-link.ts";
import type { Query } from "../../http-client.ts";
import { counted } from "../people-text.ts";
import type { Run } from "../session.ts";
import type { Column } from "../table.ts";
import { polled, whileCounting } from "../waiting.ts";
import { filterOf, queryOf } from "./filter.ts";

const ROWS_FOR_PEOPLE = 100;
const ROWS_FOR_PROGRAMS = 1000;
/** The number of payload bytes to fetch for a table, which is more than one line can show. */
const PAYLOAD_BYTES_MAX = 400;

const eventColumns: readonly Column<EventAnswer>[] = [
  textColumn("topic", (row) => row.topic),
  textColumn("id", (row) => row.id),
  timeColumn("due", (row) => row.dueAt),
  textColumn("state", (row) => row.state),
  textColumn("tags", (row) => tagsText(row.meta)),
  { name: "payload", value: payloadText, shown: shownPayload },
];

export function pending(run: Run, given: Arguments): Promise<void> {
  return printList<EventAnswer>(run, {
    pages: search(run, given, { path: apiPath`events`, query: { state: "pending" } }),
    columns: withoutKnown(run, given, eventColumns).filter(({ name }) => name !== "state"),
    empty: "No pending events",
  });
}

export function find(run: Run, given: Arguments): Promise<void> {
  return printList<EventAnswer>(run, {
    pages: search(run, given, { path: apiPath`events` }),
    columns: withoutKnown(run, given, eventColumns),
    empty: "No such events",
  });
}

export function dead(run: Run, given: Arguments): Promise<void> {
  if (given.has("by")) return deadByError(run, given);
  return printList<DeadLetterAnswer>(run, {
    pages: search(run, given, { path: apiPath`dead-letters` }),
    columns: withoutKnown<DeadLetterAnswer>(run, given, [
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

async function deadByError(run: Run, given: Arguments): Promise<void> {
  const taken = ["topic", "group", "by", "limit", "json", "yes"];
  const other = [...given.values.keys(), ...given.tags.keys()].find((name) => {
    return !taken.includes(name) || given.tags.has(name);
  });
  if (other !== undefined)
    throw wrongUse(`by error counts a whole topic or group: leave out ${other}`);
  const scope = { topic: given.text("topic"), group: given.text("group") };
  const errors = await readErrors(run, scope);
  await printList<ErrorAnswer>(run, {
    pages: [errors.slice(0, given.number("limit"))],
    columns: withoutKnown<ErrorAnswer>(run, given, [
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

export async function readErrors(run: Run, scope: Query = {}): Promise<readonly ErrorAnswer[]> {
  const ask = (): Promise<{ errors: ErrorAnswer[]; complete: boolean }> => {
    return run.get(apiPath`dead-letters/errors`, scope);
  };
  return (await polled(run, ask, whileCounting)).errors;
}

/**
 * Hides the topic and group columns if the user specified them. Machine-readable formats always
 * keep all columns.
 */
function withoutKnown<Row>(
  { format }: Run,
  given: Arguments,
  columns: readonly Column<Row>[],
): readonly Column<Row>[] {
  if (format !== "table") return columns;
  return columns.filter(({ name }) => !((name === "topic" || name === "group") && given.has(name)));
}

async function* search<Item>(
  run: Run,
  given: Arguments,
  { path, query }: { readonly path: string; readonly query?: Query },
): AsyncGenerator<readonly Item[]> {
  const isForPeople = run.format === "table";
  const asked = {
    ...queryOf(filterOf(given)),
    ...query,
    order: given.text("order"),
    payloadBytesMax: isForPeople && !run.isExpanded ? PAYLOAD_BYTES_MAX : undefined,
  };
  let left = given.number("limit") ?? Infinity;
  let scanned = 0;
  let after: string | undefined;
  do {
    const limit = Math.min(left, isForPeople ? ROWS_FOR_PEOPLE : ROWS_FOR_PROGRAMS);
    const page: SearchAnswer<Item> = await run.get(path, { ...asked, limit, after });
    yield page.items;
    left -= page.items.length;
    scanned += page.scanned;
    after = page.next;
    if (after !== undefined && page.items.length < limit)
      run.screen.progress(`Looked at ${counted(scanned, "event")}`);
  } while (after !== undefined && left > 0);
}

function shownPayload(event: EventAnswer): string {
  const { payload, payloadBase64 = "", payloadBytes = 0 } = event;
  const bytes = Buffer.byteLength(
    payload ?? payloadBase64,
    payload === undefined ? "base64" : "utf8",
  );
  return payloadText(event) + (bytes < payloadBytes ? "…" : "");
}
