/**
 * Implements the `watch` command, which streams a topic or query until Ctrl-C, even across server
 * restarts.
 */
import type { NoteAnswer, ResultAnswer } from "../answers.ts";
import type { Arguments } from "../arguments.ts";
import { textColumn, timeColumn } from "../columns.ts";
import { NoConnection } from "../../no-connection.ts";
import { Refusal } from "../failures.ts";
import { apiPath } from "../http-link.ts";
import { counted } from "../people-text.ts";
import { exactJson, SeriesTables } from "../series-tables.ts";
import type { Run } from "../session.ts";
import { Table } from "../table.ts";
import { reconnecting, untilInterrupted } from "../waiting.ts";
import { noteText } from "./note-text.ts";

interface StreamItem extends ResultAnswer {
  readonly token?: string;
  readonly gap?: boolean;
}

export function watch(run: Run, given: Arguments): Promise<void> {
  const { query } = given;
  return untilInterrupted(
    run,
    query === undefined ? watchTopic(run, given) : watchQuery(run, query),
  );
}

function watchTopic(run: Run, given: Arguments): Promise<void> {
  const { session, signal, screen } = run;
  const { link, namespace } = session;
  const path = apiPath`topics/${given.needed("topic")}/watch`;
  const limit = given.number("limit") ?? Infinity;
  const table = new Table<NoteAnswer>(run, [
    timeColumn("time", (note) => note.time),
    { ...textColumn("what", (note) => note.kind), widthMin: "acknowledged".length },
    { ...textColumn("id", (note) => note.id), widthMin: 12 },
    { ...textColumn("group", (note) => note.group), widthMin: 8 },
    { name: run.format === "table" ? "" : "error", value: (note) => note.error, shown: noteText },
  ]);
  return reconnecting(run, async (begun) => {
    const answer = await link.open({ path, query: { namespace }, signal });
    begun();
    for await (const lines of answer.lines()) {
      const notes = lines
        .filter((line) => line.startsWith("data: "))
        .map((line) => {
          return JSON.parse(line.slice("data: ".length)) as Partial<NoteAnswer>;
        });
      const skipped = notes.reduce((sum, note) => sum + (note.skipped ?? 0), 0);
      if (skipped > 0) screen.note(`${counted(skipped, "line")} omitted: the rate is too high`);
      const whole = notes.filter((note): note is NoteAnswer => note.kind !== undefined);
      await table.add(whole.slice(0, limit - table.count));
      if (table.count >= limit) return;
    }
    // Trigger a reconnect. If the topic was deleted, the next request reports that.
    throw new NoConnection("The server has ended the stream");
  });
}

function watchQuery(run: Run, q: string): Promise<void> {
  const { session, signal, screen } = run;
  const { link, database: db, policy: rp } = session;
  const tables = new SeriesTables(run, { isStream: true });
  let token: string | undefined;
  return reconnecting(run, async (begun) => {
    const query = { db, rp, q, token, stream: "ndjson" };
    const answer = await link.open({ path: "/query", query, signal });
    begun();
    for await (const lines of answer.lines()) {
      for (const line of lines.filter((each) => each !== "")) {
        const item = exactJson(line) as StreamItem;
        if (item.error !== undefined) throw new Refusal(item.error);
        if (item.gap) screen.note("Some rows are missing here: the server no longer has them");
        await tables.add(item);
        token = item.token ?? token;
      }
    }
    throw new NoConnection("The server has ended the stream");
  });
}
