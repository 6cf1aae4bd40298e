/** The page that lists all workflows and their runs. */
import type { Workflow } from "../../api/schemas.ts";
import { FilterInput, matchesFilterText } from "../../parts/fields.tsx";
import { EmptyState, PageHeading, PollResult, Section } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { NoValue } from "../../parts/time.tsx";
import { pageUrl, urlParam } from "../../state/address.ts";
import { useApiPoll } from "../../state/poll.ts";
import { formatCount, plural } from "../../text/numbers.ts";
import { RunList } from "./run-list.tsx";

const columns: readonly Column<Workflow>[] = [
  {
    title: "Workflow",
    kind: "wide",
    cell: ({ workflow, paused }) => (
      <>
        <a class="name" href={pageUrl("workflow", { workflow })}>
          {workflow}
        </a>{" "}
        {paused && <span class="badge">paused</span>}
      </>
    ),
  },
  { title: "Running", kind: "number", cell: ({ running }) => formatCount(running) },
  { title: "Waiting", kind: "number", cell: ({ waiting }) => formatCount(waiting) },
  problemColumn("Blocked", "blocked"),
  problemColumn("Failed", "failed"),
  { title: "Completed", kind: "number", isSpare: true, cell: (row) => formatCount(row.completed) },
];

function problemColumn(title: string, state: "blocked" | "failed"): Column<Workflow> {
  const cell = ({ workflow, [state]: count }: Workflow) =>
    count === 0 ? (
      <NoValue />
    ) : (
      <a class="bad" href={pageUrl("workflow", { workflow, state })}>
        {formatCount(count)}
      </a>
    );
  return { title, kind: "number", cell };
}

export function Workflows() {
  const poll = useApiPoll("listWorkflows", {});
  const title = poll.value ? plural(poll.value.workflows.length, "workflow") : "Workflows";
  return (
    <>
      <PageHeading title={title} name="Workflows" />
      <FilterInput label="Find a workflow" name="filter" />
      <PollResult poll={poll}>{({ workflows }) => <List workflows={workflows} />}</PollResult>
      <Section title="Runs">
        <RunList />
      </Section>
    </>
  );
}

function List({ workflows }: { readonly workflows: readonly Workflow[] }) {
  if (workflows.length === 0) {
    return (
      <EmptyState>No workflows yet. A workflow appears with its first worker or run.</EmptyState>
    );
  }
  const rows = workflows.filter(({ workflow }) => matchesFilterText(urlParam("filter"), workflow));
  if (rows.length === 0) return <EmptyState>No workflow name matches.</EmptyState>;
  return <Table label="Workflows" columns={columns} rows={rows} keyOf={(row) => row.workflow} />;
}
