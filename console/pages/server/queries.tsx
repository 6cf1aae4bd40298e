/** The queries page, which shows running time series queries and the lag of standing queries. */
import type { Answer } from "../../api/call.ts";
import { rows } from "../../api/influxql.ts";
import type { Value } from "../../api/series-answers.ts";
import { useSignal } from "@preact/signals";
import { Button } from "../../parts/button.tsx";
import { Empty, Head, Loaded, Section } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Age, None, Time } from "../../parts/time.tsx";
import { act } from "../../state/notices.ts";
import { useAnswer, usePoll } from "../../state/poll.ts";
import { maySeries, session } from "../../state/session.ts";
import { plural } from "../../text/figures.ts";

type Query = Answer<"listQueries">["queries"][number];
type Standing = Readonly<
  Record<"kind" | "database" | "name" | "last_run" | "lag" | "error", Value>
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
        <None />
      ) : (
        <span class="bad" title={String(error)}>
          {error}
        </span>
      ),
  },
];

export function Queries() {
  const poll = useAnswer("listQueries", {});
  const selection = useSignal<ReadonlySet<string>>(new Set());
  const queries = poll.value?.queries ?? [];
  const chosen = queries.filter(({ id }) => selection.value.has(`${id}`));
  const end = (): Promise<void> => {
    const work = Promise.all(chosen.map(({ id }) => rows({ text: `KILL QUERY ${id}` })));
    return act(work, `Killed ${plural(chosen.length, "query", "queries")}`);
  };
  return (
    <>
      <Head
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
      </Head>
      <Loaded poll={poll}>
        {() =>
          queries.length === 0 ? (
            <Empty>No time series queries are running.</Empty>
          ) : (
            <Table
              label="Running queries"
              columns={columns}
              rows={queries}
              keyOf={({ id }) => `${id}`}
              selection={maySeries("admin") && !session.value?.readOnly ? selection : undefined}
            />
          )
        }
      </Loaded>
      {maySeries("admin") && <StandingQueries />}
    </>
  );
}

function StandingQueries() {
  const poll = usePoll(
    "standing",
    (signal) => rows<Standing>({ text: "SHOW STANDING QUERIES", signal }),
    5000,
  );
  return (
    <Section title="Standing queries (time series)">
      <Loaded poll={poll}>
        {(all) =>
          all.length === 0 ? (
            <Empty>There are none.</Empty>
          ) : (
            <Table label="Standing queries" columns={standingColumns} rows={all} />
          )
        }
      </Loaded>
    </Section>
  );
}
