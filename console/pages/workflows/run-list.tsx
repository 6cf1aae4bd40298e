/** Lists the runs of one workflow or of all, newest first, with filters and bulk actions. */
import { useSignal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import { callApi } from "../../api/call.ts";
import type { WorkflowRunSummary } from "../../api/schemas.ts";
import { FilterInput } from "../../parts/fields.tsx";
import { Tabs } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Time } from "../../parts/time.tsx";
import { currentUrlWith, pageUrl, urlParam } from "../../state/address.ts";
import { usePages } from "../../state/paging.ts";
import { mutationCount } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { formatFilterLine, parseTags } from "../../text/filter-line.ts";
import { formatDuration } from "../../text/numbers.ts";
import { selectedTimeRange, TimeRange } from "../events/time-range.tsx";
import { BulkRunActions } from "./bulk-run-actions.tsx";
import { runStateLabel } from "./run-state.ts";

const TAG_CHARACTERS = 40;

const tabs = [
  ["All", undefined],
  ["Running", "running"],
  ["Waiting", "waiting"],
  ["Blocked", "blocked"],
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
  { title: "Workflow", cell: ({ workflow }) => workflow },
  {
    title: "State",
    cell: (run) => (
      <span class={run.state === "failed" || run.blocked ? "bad" : undefined}>
        {runStateLabel(run)}
      </span>
    ),
  },
  { title: "Started", cell: ({ createdAt }) => <Time at={createdAt} /> },
  {
    title: "Took",
    kind: "number",
    cell: ({ createdAt, finishedAt }) => finishedAt && formatDuration(finishedAt - createdAt),
  },
  {
    title: "Tags",
    isSpare: true,
    cell: ({ meta }) => formatFilterLine({ meta }).slice(0, TAG_CHARACTERS),
  },
  { title: "Error", kind: "wide", cell: ({ error }) => <span title={error}>{error}</span> },
];

const keyOf = ({ workflow, id }: WorkflowRunSummary) => `${encodeURIComponent(workflow)}/${id}`;

export function RunList({ workflow }: { readonly workflow?: string }) {
  const tab = tabs.find(([, each]) => each === urlParam("state"))?.[1];
  const tags = urlParam("tags") ?? "";
  const key = JSON.stringify(["runs", workflow, tab, tags, urlParam("from"), urlParam("to")]);
  const { from: since, to: until } = useMemo(selectedTimeRange, [key]);
  const pages = usePages(key, async (after, signal) => {
    const state = tab === "blocked" ? { blocked: true } : { state: tab };
    const query = { ...state, meta: parseTags(tags), since, until, after };
    return workflow === undefined
      ? callApi("searchWorkflowRuns", query, signal)
      : callApi("listWorkflowRuns", { ...query, workflow, order: "newest" }, signal);
  });
  const selection = useSignal<ReadonlySet<string>>(new Set());
  useEffect(() => void (selection.value = new Set()), [key, mutationCount.value]);
  const selected = pages.state.value.items.filter((run) => selection.value.has(keyOf(run)));
  const canChange = hasPermission("cancelWorkflowRun") || hasPermission("retryWorkflowRun");
  return (
    <>
      <Tabs
        label="State of the runs"
        tabs={tabs.map(([title, state]) => {
          return { title, href: currentUrlWith({ state }), isOpen: state === tab };
        })}
      />
      <div class="toolbar">
        <FilterInput label="Filter by tag" name="tags" example="tenant=acme" isSecond />
        <TimeRange />
      </div>
      {selected.length > 0 && <BulkRunActions runs={selected} />}
      <PagedTable
        label="Runs"
        pages={pages}
        columns={columns.filter(({ title }) => workflow === undefined || title !== "Workflow")}
        keyOf={keyOf}
        selection={canChange ? selection : undefined}
        // These filters may scan many runs, which is too costly to poll.
        watched={tags === "" && tab !== "blocked" ? key : undefined}
        empty="No runs match."
      />
    </>
  );
}
