/** The page that lists the alert and recording rules of a database, and their active alerts. */
import { queryRows } from "../../api/influxql.ts";
import type { SeriesValue } from "../../api/series-results.ts";
import { Select } from "../../parts/button.tsx";
import { EmptyState, PageHeading, PollResult, Section } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { NoValue, Time } from "../../parts/time.tsx";
import { currentUrlWith, replaceUrl, urlParam } from "../../state/address.ts";
import { usePoll } from "../../state/poll.ts";
import { useDatabases } from "./databases.ts";

type Rule = Readonly<
  Record<"name" | "state" | "kind" | "file" | "query", string> &
    Record<"topic" | "error", string | null> &
    Record<"firing" | "pending" | "evaluatedAt", SeriesValue>
>;
type Alert = Readonly<
  Record<"rule" | "state" | "value" | "labels" | "annotations", string> & { activeAt: SeriesValue }
>;

const POLL_MS = 5000;
const SHOWN_ALERTS_MAX = 200;
/** The order of the rows: what needs attention comes first. */
const states = ["error", "firing", "pending", "inactive", "recording"];

function stateOf({ error, kind, state }: Rule): string {
  return error !== null ? "error" : kind === "record" ? "recording" : state;
}

function State({ state }: { readonly state: string }) {
  return <span class={state === "error" || state === "firing" ? "bad" : undefined}>{state}</span>;
}

function pairsOf(json: string): string {
  const entries = Object.entries(JSON.parse(json) as Record<string, string>);
  const shown = entries.filter(([name]) => name !== "alertname");
  return shown.map(([name, value]) => `${name}: ${value}`).join(", ");
}

const ruleColumns: readonly Column<Rule>[] = [
  { title: "Rule", cell: ({ name }) => <b>{name}</b> },
  { title: "State", cell: (rule) => <State state={stateOf(rule)} /> },
  { title: "Firing", kind: "number", cell: ({ firing }) => firing },
  { title: "Pending", kind: "number", isSpare: true, cell: ({ pending }) => pending },
  {
    title: "Query or error",
    kind: "wide",
    cell: ({ query, error }) =>
      error === null ? (
        <code title={query}>{query}</code>
      ) : (
        <span class="bad" title={`${error}\n${query}`}>
          {error}
        </span>
      ),
  },
  { title: "Topic", isSpare: true, cell: ({ topic }) => topic ?? <NoValue /> },
  { title: "File", isSpare: true, cell: ({ file }) => file },
  {
    title: "Evaluated",
    isSpare: true,
    cell: ({ evaluatedAt: at }) => <Time at={at === null ? undefined : Number(at)} />,
  },
];

const alertColumns: readonly Column<Alert>[] = [
  { title: "Rule", cell: ({ rule }) => <b>{rule}</b> },
  { title: "State", cell: ({ state }) => <State state={state} /> },
  {
    title: "Labels and annotations",
    kind: "wide",
    cell: ({ labels, annotations }) => {
      const text = [labels, annotations].map(pairsOf).filter(Boolean).join(" · ");
      return <span title={text}>{text}</span>;
    },
  },
  { title: "Value", kind: "number", cell: ({ value }) => Number(Number(value).toPrecision(6)) },
  { title: "Active since", isSpare: true, cell: ({ activeAt }) => <Time at={Number(activeAt)} /> },
];

export function AlertRules() {
  const poll = useDatabases();
  const names = poll.value ?? [];
  const database = urlParam("db") ?? names.find((name) => !name.startsWith("_")) ?? names[0];
  return (
    <>
      <PageHeading title="Alerts" name="Alerts">
        {database !== undefined && (
          <Select
            label="Database"
            options={names.map((name) => [name, name] as const)}
            value={database}
            onChange={(db) => replaceUrl(currentUrlWith({ db }))}
          />
        )}
      </PageHeading>
      <PollResult poll={poll}>
        {() =>
          database === undefined ? (
            <EmptyState>There is no time series database yet.</EmptyState>
          ) : (
            <RuleTables database={database} />
          )
        }
      </PollResult>
    </>
  );
}

function RuleTables({ database }: { readonly database: string }) {
  const load = async (signal: AbortSignal) => {
    const rules = await queryRows<Rule>({ text: "SHOW RULES", database, signal });
    const alerts = await queryRows<Alert>({ text: "SHOW ALERTS", database, signal });
    return {
      rules: rules.toSorted((a, b) => states.indexOf(stateOf(a)) - states.indexOf(stateOf(b))),
      alerts: alerts.toSorted((a, b) => states.indexOf(a.state) - states.indexOf(b.state)),
    };
  };
  const poll = usePoll(`rules ${database}`, load, POLL_MS);
  return (
    <PollResult poll={poll}>
      {({ rules, alerts }) =>
        rules.length === 0 ? (
          <EmptyState>
            {database} has no rules. Load a rule file with <code>cronosdb rules</code>.
          </EmptyState>
        ) : (
          <>
            <Section
              title="Active alerts"
              aside={alerts.length > SHOWN_ALERTS_MAX && `${SHOWN_ALERTS_MAX} of ${alerts.length}`}
            >
              {alerts.length === 0 ? (
                <EmptyState>No alert is pending or firing.</EmptyState>
              ) : (
                <Table
                  label="Alerts"
                  columns={alertColumns}
                  rows={alerts.slice(0, SHOWN_ALERTS_MAX)}
                />
              )}
            </Section>
            <Section title="Rules">
              <Table label="Rules and their states" columns={ruleColumns} rows={rules} />
            </Section>
          </>
        )
      }
    </PollResult>
  );
}
