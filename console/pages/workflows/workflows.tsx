/** The page that lists all workflows. */
import type { Workflow } from "../../api/schemas.ts";
import { Filter, isFound } from "../../parts/fields.tsx";
import { Empty, Head, Loaded } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { None } from "../../parts/time.tsx";
import { link, param } from "../../state/address.ts";
import { useAnswer } from "../../state/poll.ts";
import { count, plural } from "../../text/figures.ts";

const columns: readonly Column<Workflow>[] = [
  {
    title: "Workflow",
    kind: "wide",
    cell: ({ workflow, paused }) => (
      <>
        <a class="name" href={link("workflow", { workflow })}>
          {workflow}
        </a>{" "}
        {paused && <span class="badge">paused</span>}
      </>
    ),
  },
  { title: "Running", kind: "number", cell: ({ running }) => count(running) },
  { title: "Waiting", kind: "number", cell: ({ waiting }) => count(waiting) },
  {
    title: "Failed",
    kind: "number",
    cell: ({ workflow, failed }) =>
      failed === 0 ? (
        <None />
      ) : (
        <a class="bad" href={link("workflow", { workflow, state: "failed" })}>
          {count(failed)}
        </a>
      ),
  },
];

export function Workflows() {
  const poll = useAnswer("listWorkflows", {});
  const title = poll.value ? plural(poll.value.workflows.length, "workflow") : "Workflows";
  return (
    <>
      <Head title={title} name="Workflows" />
      <Filter label="Find a workflow" name="filter" />
      <Loaded poll={poll}>{({ workflows }) => <List workflows={workflows} />}</Loaded>
    </>
  );
}

function List({ workflows }: { readonly workflows: readonly Workflow[] }) {
  if (workflows.length === 0) {
    return <Empty>No workflows yet. A workflow appears with its first worker or run.</Empty>;
  }
  const rows = workflows.filter(({ workflow }) => isFound(param("filter"), workflow));
  if (rows.length === 0) return <Empty>No workflow name matches.</Empty>;
  return <Table label="Workflows" columns={columns} rows={rows} keyOf={(row) => row.workflow} />;
}
