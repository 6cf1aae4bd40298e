/** The queries page, which shows running time series queries and the lag of standing queries. */
import type { ApiResponse } from "../../api/call.ts";
import { queryRows } from "../../api/influxql.ts";
import type { SeriesValue } from "../../api/series-results.ts";
import { useSignal } from "@preact/signals";
import { Button } from "../../parts/button.tsx";
import { EmptyState, PageHeading, PollResult, Section } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Age, NoValue, Time } from "../../parts/time.tsx";
import { runWithNotice } from "../../state/notices.ts";
import { useApiPoll, usePoll } from "../../state/poll.ts";
import { hasSeriesAccess, session } from "../../state/session.ts";
import { plural } from "../../text/numbers.ts";

type Query = ApiResponse<"listQueries">["queries"][number];
type Standing = Readonly<
  Record<"kind" | "database" | "name" | "last_run" | "lag" | "error", SeriesValue>
>;

const columns: readonly Column<Query>[] = [
  { title: "Running for", cell: ({ startedAt }) => <Age at={startedAt} /> },
  { title: "Query", kind: "wide", cell: ({ text }) => <code title={text}>{text}</code> },
  { title: "Database", cell: ({ database }) => database },
  { title: "User", cell: ({ user }) => user },
  { title: "Client", isSpare: true, cell: ({ client }) => <code>{client}</code> },
];

const standingColumns: readonly Column<Standing>[] = [
  { title: "Kind", cell: ({ kind }) => kind },
  { title: "Database", cell: ({ database }) => database },
  { title: "Name", cell: ({ name }) => <code title={String(name)}>{name}</code> },
  {
    title: "Last run",
    cell: ({ last_run: run }) => (
      <Time at={run === null ? undefined : new Date(run as string | number).getTime()} />
    ),
  },
  { title: "Lag", kind: "number", cell: ({ lag }) => lag },
  {
    title: "Error",
    kind: "wide",
    cell: ({ error }) =>
      error === null ? (
        <NoValue />
      ) : (
        <span class="bad" title={String(error)}>
          {error}
        </span>
      ),
  },
];

export function Queries() {
  const poll = useApiPoll("listQueries", {});
  const selection = useSignal<ReadonlySet<string>>(new Set());
  const queries = poll.value?.queries ?? [];
  const chosen = queries.filter(({ id }) => selection.value.has(`${id}`));
  const end = (): Promise<void> => {
    const work = Promise.all(chosen.map(({ id }) => queryRows({ text: `KILL QUERY ${id}` })));
    return runWithNotice(work, `Killed ${plural(chosen.length, "query", "queries")}`);
  };
  return (
    <>
      <PageHeading
        title={
          queries.length === 0
            ? "Queries"
            : `${plural(queries.length, "query is", "queries are")} running`
        }
        name="Queries"
      >
        {chosen.length > 0 && (
          <Button kind="danger" shortcut={["Delete", "kill"]} onClick={end}>
            Kill {plural(chosen.length, "query", "queries")}
          </Button>
        )}
      </PageHeading>
      <PollResult poll={poll}>
        {() =>
          queries.length === 0 ? (
            <EmptyState>No time series queries are running.</EmptyState>
          ) : (
            <Table
              label="Running queries"
              columns={columns}
              rows={queries}
              keyOf={({ id }) => `${id}`}
              selection={
                hasSeriesAccess("admin") && !session.value?.readOnly ? selection : undefined
              }
            />
          )
        }
      </PollResult>
      {hasSeriesAccess("admin") && <StandingQueries />}
    </>
  );
}

function StandingQueries() {
  const poll = usePoll(
    "standing",
    (signal) => queryRows<Standing>({ text: "SHOW STANDING QUERIES", signal }),
    5000,
  );
  return (
    <Section title="Standing queries (time series)">
      <PollResult poll={poll}>
        {(all) =>
          all.length === 0 ? (
            <EmptyState>There are none.</EmptyState>
          ) : (
            <Table label="Standing queries" columns={standingColumns} rows={all} />
          )
        }
      </PollResult>
    </Section>
  );
}
