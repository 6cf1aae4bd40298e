/** The page that lists the runs of one workflow. */
import { callApi } from "../../api/call.ts";
import type { WorkflowRunSummary } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, openDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { Field } from "../../parts/fields.tsx";
import { PageHeading, Tabs } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Time } from "../../parts/time.tsx";
import { navigate, currentUrlWith, pageUrl, urlParam } from "../../state/address.ts";
import { usePages } from "../../state/paging.ts";
import { hasPermission } from "../../state/session.ts";
import { formatDuration } from "../../text/numbers.ts";
import { WORKFLOW_PREFIX } from "../../text/job-names.ts";
import { StartDialog } from "./run-actions.tsx";

const tabs = [
  ["All", undefined],
  ["Running", "running"],
  ["Waiting", "waiting"],
  ["Failed", "failed"],
  ["Completed", "completed"],
  ["Cancelled", "cancelled"],
] as const;

const columns: readonly Column<WorkflowRunSummary>[] = [
  {
    title: "Run",
    cell: ({ workflow, id }) => (
      <a class="mono" href={pageUrl("run", { workflow, id })}>
        {id}
      </a>
    ),
  },
  {
    title: "State",
    cell: ({ state }) => <span class={state === "failed" ? "bad" : undefined}>{state}</span>,
  },
  { title: "Started", cell: ({ createdAt }) => <Time at={createdAt} /> },
  {
    title: "Took",
    kind: "number",
    cell: ({ createdAt, finishedAt }) => finishedAt && formatDuration(finishedAt - createdAt),
  },
  { title: "Error", kind: "wide", cell: ({ error }) => <span title={error}>{error}</span> },
];

export function WorkflowPage() {
  const workflow = urlParam("workflow") ?? "";
  const state = tabs.find(([, each]) => each === urlParam("state"))?.[1];
  const key = ["runs", workflow, state];
  const pages = usePages(key, (after, signal) =>
    callApi("listWorkflowRuns", { workflow, state, after, limit: 100 }, signal),
  );
  return (
    <>
      <p class="crumbs">
        <a href={pageUrl("workflows")}>Workflows</a> / workflow
      </p>
      <PageHeading title={workflow}>
        <a href={pageUrl("topic", { topic: WORKFLOW_PREFIX + workflow })}>Topic and workers</a>
        <Button
          shortcut={["f", "find a run"]}
          onClick={() => openDialog(<Find workflow={workflow} />)}
        >
          Find a run…
        </Button>
        {hasPermission("startWorkflowRun") && (
          <Button kind="primary" onClick={() => openDialog(<StartDialog workflow={workflow} />)}>
            Start a run…
          </Button>
        )}
      </PageHeading>
      <Tabs
        label="State of the runs"
        tabs={tabs.map(([title, each]) => {
          return { title, href: currentUrlWith({ state: each }), isOpen: each === state };
        })}
      />
      <PagedTable
        label="Runs"
        pages={pages}
        columns={columns}
        keyOf={({ id }) => id}
        // A filter by state may scan all runs, which is too costly to poll.
        watched={state === undefined ? key : undefined}
        empty={state === undefined ? "No runs." : `No ${state} runs.`}
      />
    </>
  );
}

function Find({ workflow }: { readonly workflow: string }) {
  const find = async (form: FormValueGetter): Promise<string> => {
    const { id } = await callApi("getWorkflowRun", { workflow, id: form("id") });
    navigate(pageUrl("run", { workflow, id }));
    return "";
  };
  return (
    <Dialog title={`Find a run of ${workflow}`} action="Open" onSubmit={find}>
      <Field label="Id" name="id" isRequired />
    </Dialog>
  );
}
