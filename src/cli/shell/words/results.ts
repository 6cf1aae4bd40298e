/** Implements the `result` and `batch` commands. */
import type { Page } from "../../../engine/events/page.ts";
import type { BatchChild, BatchInfo, EventResult } from "../../../engine/events/results-api.ts";
import { isUnfinished } from "../../../models/events/changes/event-state.ts";
import type { ParsedArguments } from "../arguments.ts";
import { countColumn, printList, textColumn } from "../columns.ts";
import { apiPath } from "../shell-http-client.ts";
import { fetchPages } from "../fetch-pages.ts";
import { formatGroupedCount } from "../human-readable.ts";
import { escapeTerminalLine } from "../safe-text.ts";
import type { CommandContext } from "../session.ts";
import { formatNameValueLines } from "../table.ts";

/**
 * The maximum wait of one long poll. It is below the response timeout of the shell and of many
 * proxies.
 */
const POLL_MS_MAX = 25_000;

const resultFields = ["state", "result", "progress", "error", "stack"] as const;

export async function result(run: CommandContext, given: ParsedArguments): Promise<void> {
  const path = apiPath`topics/${given.required("topic")}/events/${given.required("id")}/result`;
  const end = Date.now() + (given.number("wait") ?? 0);
  let found = await run.get<EventResult>(path);
  while (isUnfinished(found.state) && Date.now() < end) {
    run.screen.progress(found.progress ?? "Waiting for the result");
    const waitMs = Math.max(0, Math.min(Math.ceil(end - Date.now()), POLL_MS_MAX));
    found = await run.get(path, { waitMs, knownUpdates: found.updates });
  }
  if (run.format === "table") {
    const facts = resultFields.map((name) => [name, found[name] ?? ""] as const);
    return run.screen.print(formatNameValueLines(facts.filter(([, text]) => text !== "")));
  }
  const columns = resultFields.map((name) => textColumn<EventResult>(name, (row) => row[name]));
  return printList(run, { pages: [[found]], columns, empty: "" });
}

export async function batch(run: CommandContext, given: ParsedArguments): Promise<void> {
  const path = apiPath`batches/${given.required("batch")}`;
  const info = await run.get<BatchInfo>(path);
  if (given.has("count")) {
    const names = ["total", "done", "dead", "cancelled"] as const;
    const columns = names.map((name) => countColumn<BatchInfo>(name, (row) => row[name]));
    return printList(run, { pages: [[info]], columns, empty: "" });
  }
  if (run.format === "table") {
    const line = `${batchProgressText(info)}; the join is ${info.join.id} in ${info.join.topic}`;
    await run.screen.print([escapeTerminalLine(line)], "bold");
  }
  const names = ["topic", "id", "state", "result", "error"] as const;
  return printList<BatchChild>(run, {
    pages: fetchPages(given, (query) => run.get<Page<BatchChild>>(`${path}/children`, query)),
    columns: names.map((name) => textColumn(name, (row) => row[name])),
    empty: "No children",
  });
}

export function batchProgressText({ total, done, dead, cancelled }: BatchInfo): string {
  const others = `${formatGroupedCount(dead)} dead, ${formatGroupedCount(cancelled)} cancelled`;
  return `${formatGroupedCount(done)} of ${formatGroupedCount(total)} done, ${others}`;
}
