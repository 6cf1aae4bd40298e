/**
 * The time series page, with the query editor and its result. The query is stored in the URL
 * fragment, so proxies neither log it nor limit its length.
 */
import { useSignal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import { streamQuery } from "../../api/influxql.ts";
import type { StatementResult } from "../../api/series-results.ts";
import { serverUrl } from "../../api/request.ts";
import { Button, Select } from "../../parts/button.tsx";
import { Dialog, openDialog } from "../../parts/dialog.tsx";
import { Code, EmptyState, PageHeading, ErrorMessage } from "../../parts/layout.tsx";
import { currentUrl, navigate, currentUrlWith, urlParam, replaceUrl } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { refreshAfterMutation } from "../../state/poll.ts";
import { hasSeriesAccess } from "../../state/session.ts";
import { useStream } from "../../state/stream.ts";
import { parseDuration } from "../../text/parse-time.ts";
import { selectedTimeRange, copyLink, TimeRange } from "../events/time-range.tsx";
import { QueryResultView } from "./result-view.tsx";
import { Editor } from "./editor.tsx";
import { addRecentQuery } from "./history.ts";
import { QueryRun } from "./query-run.ts";
import type { EditorQuery } from "./query-run.ts";
import {
  expandVariables,
  hasSecret,
  isDestructive,
  isPromql,
  isReadOnlyQuery,
  timeRangeBounds,
  chooseStepInterval,
} from "./statement.ts";
import { RecentQueries, MeasurementTree } from "./tree.tsx";
import { useDatabases } from "./databases.ts";

const HOUR_MS = 3_600_000;
/** PromQL has no streams, so a live chart repeats its query. */
const PROMQL_REFRESH_MS = 5000;

function span(): { readonly from: number; readonly to: number } {
  const { to = now(), from = to - HOUR_MS } = selectedTimeRange();
  return { from, to };
}

function step(): string {
  const { from, to } = span();
  return chooseStepInterval(to - from, Math.min(innerWidth / 3, 1000));
}

function endsOf(text: string): number[] {
  return timeRangeBounds(isPromql(text) ? "$range" : text, { ...span(), now: now() });
}

function streamedOf(text: string) {
  const ends = endsOf(text);
  const from = ends.length === 2 ? Math.min(...ends) : span().from;
  return { from, ends, hasWindows: /\btime\s*\(/i.test(text) };
}

/** Expands $range and $step. Live queries set `isOpenEnded` to omit the upper time bound. */
function expanded(text: string, isOpenEnded = false): EditorQuery {
  const { from, to } = span();
  const promql = isPromql(text)
    ? { from, to, stepMs: parseDuration(step()) ?? HOUR_MS }
    : undefined;
  const range = isOpenEnded ? `time >= ${from}ms` : `(time >= ${from}ms AND time < ${to}ms)`;
  const values = new Map([
    ["$range", promql ? `${to - from}ms` : range],
    ["$step", step()],
  ]);
  return { ...expandVariables(text, values), promql };
}

function onlyReads(text: string): boolean {
  return isPromql(text) || isReadOnlyQuery(text);
}

/** Manages the editor's text and the execution of its query. */
function useQuery(database: string | undefined) {
  const linked = new URLSearchParams(currentUrl.value.hash.slice(1)).get("q") ?? "";
  const text = useSignal(linked);
  const run = useMemo(() => new QueryRun(), []);
  const start = (typed: string) => run.start(expanded(typed), database, endsOf(typed));
  useEffect(() => void (text.value = linked), [linked]);
  useEffect(() => {
    if (onlyReads(linked)) void start(linked);
    return () => run.stop();
  }, [linked, database, urlParam("from"), urlParam("to")]);
  const submit = (typed: string): void => {
    text.value = typed;
    if (typed.trim() === "") return;
    if (!hasSecret(typed)) addRecentQuery(typed);
    const change = async (): Promise<string> => {
      await start(typed);
      refreshAfterMutation();
      return "";
    };
    if (!isPromql(typed) && isDestructive(typed)) {
      openDialog(
        <Dialog title="This deletes data" action="Run it" isDanger onSubmit={change}>
          <Code>{typed}</Code>
        </Dialog>,
      );
    } else if (!onlyReads(typed)) void change();
    else if (typed === linked || hasSecret(typed)) void start(typed);
    else navigate(`${currentUrlWith({}).split("#")[0]}#${new URLSearchParams({ q: typed })}`);
  };
  return { linked, text, run, submit, start };
}

function useLiveUpdates(
  { linked, run, start }: ReturnType<typeof useQuery>,
  database: string | undefined,
) {
  const isLive =
    urlParam("live") !== undefined && onlyReads(linked) && urlParam("to") === undefined;
  const live = useStream<StatementResult>(JSON.stringify([linked, database, step()]), {
    open:
      isLive && !isPromql(linked) && run.outcome.value.answer
        ? (signal) => streamQuery({ text: expanded(linked, true).text, database, signal })
        : undefined,
    take: (sent) => run.update(sent, streamedOf(linked)),
  });
  useEffect(() => {
    if (!isLive || !isPromql(linked)) return undefined;
    const repeat = () => void (document.hidden || run.outcome.peek().isRunning || start(linked));
    const timer = setInterval(repeat, PROMQL_REFRESH_MS);
    return () => clearInterval(timer);
  }, [isLive, linked, database]);
  return { isLive, live };
}

export function SeriesPage() {
  const poll = useDatabases();
  const names = poll.value ?? [];
  const database = urlParam("db");
  useEffect(
    () =>
      void (
        database === undefined &&
        names[0] !== undefined &&
        replaceUrl(currentUrlWith({ db: names[0] }))
      ),
    [database, names[0]],
  );
  const query = useQuery(database);
  const { linked, text, run, submit, start } = query;
  const outcome = run.outcome.value;
  const { isLive, live } = useLiveUpdates(query, database);
  const options = [
    ...new Set([...names, ...(hasSeriesAccess("admin") ? ["_server"] : []), database ?? ""]),
  ].map((name) => [name, name || "No database"] as const);
  const explain = () => isReadOnlyQuery(text.value) && start(`EXPLAIN ANALYZE ${text.value}`);
  const liveEnds = isLive ? () => endsOf(linked) : undefined;
  const error = outcome.error ?? live.error ?? poll.error;
  return (
    <div class="with-side">
      <div>
        <PageHeading title="Time series">
          <TimeRange unset="Last hour" />
          <span class="dim">steps of {step()}</span>
          <Button
            isPressed={isLive}
            onClick={() =>
              replaceUrl(currentUrlWith({ live: isLive ? undefined : 1, to: undefined }))
            }
          >
            Live
          </Button>
          {!isPromql(linked) && <Button onClick={explain}>Explain</Button>}
          <Button onClick={() => copyLink(span())}>Copy link</Button>
          {outcome.isRunning && <Button onClick={() => run.stop()}>Stop</Button>}
          <Button kind="primary" onClick={() => submit(text.value)}>
            Run <span aria-hidden="true">Ctrl ↵</span>
          </Button>
        </PageHeading>
        <Editor text={text} errorAt={outcome.errorAt} onRun={() => submit(text.value)} />
        {error && <ErrorMessage error={error} />}
        {outcome.answer ? (
          <QueryResultView answer={outcome.answer} outcome={outcome} liveEnds={liveEnds} />
        ) : (
          !error && <FirstSteps isEmpty={poll.value?.length === 0} />
        )}
      </div>
      <aside aria-label="Databases">
        <Select
          label="Database"
          options={options}
          value={database ?? ""}
          onChange={(db) => replaceUrl(currentUrlWith({ db }))}
        />
        {database !== undefined && (
          <MeasurementTree key={database} database={database} onQuery={submit} />
        )}
        <RecentQueries onQuery={submit} />
      </aside>
    </div>
  );
}

function FirstSteps({ isEmpty }: { readonly isEmpty: boolean }) {
  if (!isEmpty)
    return (
      <EmptyState>
        Open a measurement and choose a field, or write InfluxQL or PromQL. $range is the time range
        above, and $step an interval that fits it.
      </EmptyState>
    );
  return (
    <EmptyState>
      <p>There is no database yet. Run CREATE DATABASE home here, then write a point:</p>
      <Code>{`curl '${serverUrl("/write?db=home")}' -d 'climate,room=hall temp=21.5'`}</Code>
    </EmptyState>
  );
}
