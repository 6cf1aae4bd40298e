/**
 * The time series page, with the query editor and its result. The query is stored in the URL
 * fragment, so proxies neither log it nor limit its length.
 */
import { useSignal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import { stream } from "../../api/influxql.ts";
import type { Result } from "../../api/series-answers.ts";
import { serverUrl } from "../../api/request.ts";
import { Button, Select } from "../../parts/button.tsx";
import { Dialog, open } from "../../parts/dialog.tsx";
import { Code, Empty, Head, Problem } from "../../parts/layout.tsx";
import { address, go, here, param, replace } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { changed } from "../../state/poll.ts";
import { maySeries } from "../../state/session.ts";
import { useStream } from "../../state/stream.ts";
import { chosenSpan, copyLink, TimeRange } from "../events/time-range.tsx";
import { QueryAnswer } from "./answer.tsx";
import { Editor } from "./editor.tsx";
import { remember } from "./history.ts";
import { QueryRun } from "./query-run.ts";
import { expand, hasSecret, isDestructive, isOnlyReading, rangeEnds, stepOf } from "./statement.ts";
import type { Expanded } from "./statement.ts";
import { Recent, Tree } from "./tree.tsx";
import { useDatabases } from "./databases.ts";

const HOUR_MS = 3_600_000;

function span(): { readonly from: number; readonly to: number } {
  const { to = now(), from = to - HOUR_MS } = chosenSpan();
  return { from, to };
}

function step(): string {
  const { from, to } = span();
  return stepOf(to - from, Math.min(innerWidth / 3, 1000));
}

function endsOf(text: string): number[] {
  return rangeEnds(text, { ...span(), now: now() });
}

function streamedOf(text: string) {
  const ends = endsOf(text);
  const from = ends.length === 2 ? Math.min(...ends) : span().from;
  return { from, ends, hasWindows: /\btime\s*\(/i.test(text) };
}

/** Expands $range and $step. Live queries set `isOpenEnded` to omit the upper time bound. */
function expanded(text: string, isOpenEnded = false): Expanded {
  const { from, to } = span();
  const range = isOpenEnded ? `time >= ${from}ms` : `(time >= ${from}ms AND time < ${to}ms)`;
  return expand(
    text,
    new Map([
      ["$range", range],
      ["$step", step()],
    ]),
  );
}

/** Manages the editor's text and the execution of its query. */
function useQuery(database: string | undefined) {
  const linked = new URLSearchParams(address.value.hash.slice(1)).get("q") ?? "";
  const text = useSignal(linked);
  const run = useMemo(() => new QueryRun(), []);
  const start = (typed: string) => run.start(expanded(typed), database, endsOf(typed));
  useEffect(() => void (text.value = linked), [linked]);
  useEffect(() => {
    if (isOnlyReading(linked)) void start(linked);
    return () => run.stop();
  }, [linked, database, param("from"), param("to")]);
  const submit = (typed: string): void => {
    text.value = typed;
    if (typed.trim() === "") return;
    if (!hasSecret(typed)) remember(typed);
    const change = async (): Promise<string> => {
      await start(typed);
      changed();
      return "";
    };
    if (isDestructive(typed)) {
      open(
        <Dialog title="This deletes data" action="Run it" isDanger onSubmit={change}>
          <Code>{typed}</Code>
        </Dialog>,
      );
    } else if (!isOnlyReading(typed)) void change();
    else if (typed === linked || hasSecret(typed)) void start(typed);
    else go(`${here({}).split("#")[0]}#${new URLSearchParams({ q: typed })}`);
  };
  return { linked, text, run, submit, start };
}

export function SeriesPage() {
  const poll = useDatabases();
  const names = poll.value ?? [];
  const database = param("db");
  useEffect(
    () =>
      void (database === undefined && names[0] !== undefined && replace(here({ db: names[0] }))),
    [database, names[0]],
  );
  const { linked, text, run, submit, start } = useQuery(database);
  const outcome = run.outcome.value;
  const isLive = param("live") !== undefined && isOnlyReading(linked) && param("to") === undefined;
  const live = useStream<Result>(JSON.stringify([linked, database, step()]), {
    open:
      isLive && outcome.answer
        ? (signal) => stream({ text: expanded(linked, true).text, database, signal })
        : undefined,
    take: (sent) => run.update(sent, streamedOf(linked)),
  });
  const options = [
    ...new Set([...names, ...(maySeries("admin") ? ["_server"] : []), database ?? ""]),
  ].map((name) => [name, name || "No database"] as const);
  const liveEnds = isLive ? () => endsOf(linked) : undefined;
  const error = outcome.error ?? live.error ?? poll.error;
  return (
    <div class="with-side">
      <div>
        <Head title="Time series">
          <TimeRange unset="Last hour" />
          <span class="dim">steps of {step()}</span>
          <Button
            isPressed={isLive}
            onClick={() => replace(here({ live: isLive ? undefined : 1, to: undefined }))}
          >
            Live
          </Button>
          <Button
            onClick={() => isOnlyReading(text.value) && start(`EXPLAIN ANALYZE ${text.value}`)}
          >
            Explain
          </Button>
          <Button onClick={() => copyLink(span())}>Copy link</Button>
          {outcome.isRunning && <Button onClick={() => run.stop()}>Stop</Button>}
          <Button kind="primary" onClick={() => submit(text.value)}>
            Run <span aria-hidden="true">Ctrl ↵</span>
          </Button>
        </Head>
        <Editor text={text} errorAt={outcome.errorAt} onRun={() => submit(text.value)} />
        {error && <Problem error={error} />}
        {outcome.answer ? (
          <QueryAnswer answer={outcome.answer} outcome={outcome} liveEnds={liveEnds} />
        ) : (
          !error && <FirstSteps isEmpty={poll.value?.length === 0} />
        )}
      </div>
      <aside aria-label="Databases">
        <Select
          label="Database"
          options={options}
          value={database ?? ""}
          onChange={(db) => replace(here({ db }))}
        />
        {database !== undefined && <Tree key={database} database={database} onQuery={submit} />}
        <Recent onQuery={submit} />
      </aside>
    </div>
  );
}

function FirstSteps({ isEmpty }: { readonly isEmpty: boolean }) {
  if (!isEmpty)
    return (
      <Empty>
        Open a measurement and choose a field, or write a query. $range is the time range above, and
        $step an interval that fits it.
      </Empty>
    );
  return (
    <Empty>
      <p>There is no database yet. Run CREATE DATABASE home here, then write a point:</p>
      <Code>{`curl '${serverUrl("/write?db=home")}' -d 'climate,room=hall temp=21.5'`}</Code>
    </Empty>
  );
}
