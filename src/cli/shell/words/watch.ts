/**
 * Implements the `watch` command, which streams a topic or query until Ctrl-C, even across server
 * restarts.
 */
import type { EventLifecycleEntry, StatementResponse } from "../responses.ts";
import type { ParsedArguments } from "../arguments.ts";
import { textColumn, timeColumn } from "../columns.ts";
import { ConnectionError } from "../../connection-error.ts";
import { ServerError } from "../failures.ts";
import { apiPath } from "../shell-http-client.ts";
import { countWithNoun } from "../human-readable.ts";
import { parseJsonWithBigints, SeriesTablePrinter } from "../series-table-printer.ts";
import type { CommandContext } from "../session.ts";
import { TablePrinter } from "../table.ts";
import { withReconnect, waitUntilDoneOrCtrlC } from "../waiting.ts";
import { historyEntryText } from "./history-entry-text.ts";

interface StreamItem extends StatementResponse {
  readonly token?: string;
  readonly gap?: boolean;
}

export function watch(run: CommandContext, given: ParsedArguments): Promise<void> {
  const { query } = given;
  return waitUntilDoneOrCtrlC(
    run,
    query === undefined ? watchTopic(run, given) : watchQuery(run, query),
  );
}

function watchTopic(run: CommandContext, given: ParsedArguments): Promise<void> {
  const { session, signal, screen } = run;
  const { link, namespace } = session;
  const path = apiPath`topics/${given.required("topic")}/watch`;
  const limit = given.number("limit") ?? Infinity;
  const table = new TablePrinter<EventLifecycleEntry>(run, [
    timeColumn("time", (note) => note.time),
    { ...textColumn("what", (note) => note.kind), widthMin: "acknowledged".length },
    { ...textColumn("id", (note) => note.id), widthMin: 12 },
    { ...textColumn("group", (note) => note.group), widthMin: 8 },
    {
      name: run.format === "table" ? "" : "error",
      value: (note) => note.error,
      shown: historyEntryText,
    },
  ]);
  return withReconnect(run, async (begun) => {
    const answer = await link.open({ path, query: { namespace }, signal });
    begun();
    for await (const lines of answer.lines()) {
      const notes = lines
        .filter((line) => line.startsWith("data: "))
        .map((line) => {
          return JSON.parse(line.slice("data: ".length)) as Partial<EventLifecycleEntry>;
        });
      const skipped = notes.reduce((sum, note) => sum + (note.skipped ?? 0), 0);
      if (skipped > 0)
        screen.note(`${countWithNoun(skipped, "line")} omitted: the rate is too high`);
      const whole = notes.filter((note): note is EventLifecycleEntry => note.kind !== undefined);
      await table.add(whole.slice(0, limit - table.count));
      if (table.count >= limit) return;
    }
    // Trigger a reconnect. If the topic was deleted, the next request reports that.
    throw new ConnectionError("The server has ended the stream");
  });
}

function watchQuery(run: CommandContext, q: string): Promise<void> {
  const { session, signal, screen } = run;
  const { link, database: db, policy: rp } = session;
  const tables = new SeriesTablePrinter(run, { isStream: true });
  let token: string | undefined;
  return withReconnect(run, async (begun) => {
    const query = { db, rp, q, token, stream: "ndjson" };
    const answer = await link.open({ path: "/query", query, signal });
    begun();
    for await (const lines of answer.lines()) {
      for (const line of lines.filter((each) => each !== "")) {
        const item = parseJsonWithBigints(line) as StreamItem;
        if (item.error !== undefined) throw new ServerError(item.error);
        if (item.gap) screen.note("Some rows are missing here: the server no longer has them");
        await tables.add(item);
        token = item.token ?? token;
      }
    }
    throw new ConnectionError("The server has ended the stream");
  });
}
