/** The page of a single workflow run. */
import { callApi } from "../../api/call.ts";
import type { WorkflowRun } from "../../api/schemas.ts";
import {
  Code,
  EmptyState,
  PropertyList,
  PageHeading,
  PollResult,
  Section,
} from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Time } from "../../parts/time.tsx";
import { ValueViewer } from "../../parts/value.tsx";
import { pageUrl, urlParam } from "../../state/address.ts";
import { currentTime } from "../../state/clock.ts";
import { usePoll } from "../../state/poll.ts";
import { formatFilterLine } from "../../text/filter-line.ts";
import { formatCount } from "../../text/numbers.ts";
import { WORKFLOW_PREFIX } from "../../text/job-names.ts";
import { Output } from "../jobs/output.tsx";
import { RecentAuditEntries } from "../server/changes.tsx";
import { loadRun } from "./load-run.ts";
import type { LoadedRun } from "./load-run.ts";
import { RunActions } from "./run-actions.tsx";
import { describeRunState } from "./run-state.ts";
import { RunLink, StepLanes } from "./step-lanes.tsx";

const CELL_CHARACTERS = 200;

const signalColumns: readonly Column<WorkflowRun["signals"][number]>[] = [
  { title: "Time", cell: ({ at }) => <Time at={at} /> },
  { title: "Signal", cell: ({ name }) => name },
  {
    title: "Data",
    kind: "wide",
    cell: ({ data }) => <code class="dim">{JSON.stringify(data).slice(0, CELL_CHARACTERS)}</code>,
  },
];

export function RunPage() {
  const [workflow = "", id = ""] = [urlParam("workflow"), urlParam("id")];
  const skip = urlParam("skip");
  const poll = usePoll(["run", workflow, id, skip], (signal) =>
    loadRun({ workflow, id }, skip, signal),
  );
  return (
    <>
      <p class="crumbs">
        <a href={pageUrl("workflow", { workflow })}>{workflow}</a> / run
      </p>
      <PageHeading title={<span class="mono">{id}</span>} name={id}>
        {poll.value && !poll.error && <RunActions run={poll.value} />}
      </PageHeading>
      {poll.error?.code === "NOT_FOUND" ? (
        <EmptyState>{poll.error.message}.</EmptyState>
      ) : (
        <PollResult poll={poll}>{(run) => <Details run={run} />}</PollResult>
      )}
    </>
  );
}

function Details({ run }: { readonly run: LoadedRun }) {
  const { id, input, result, error, stack, parent, createdAt, finishedAt } = run;
  const { workflow, forkOf } = run;
  const topic = WORKFLOW_PREFIX + workflow;
  const tags = formatFilterLine({ meta: run.meta });
  return (
    <>
      <State run={run} />
      <StepLanes run={run} />
      <Output topic={topic} id={id} state={run.state} streams={run.streams} />
      <div class="columns">
        <div>
          <ValueViewer title="Input" name={`${id}-input`} value={JSON.stringify(input)} />
          {result !== undefined && (
            <ValueViewer title="Result" name={`${id}-result`} value={JSON.stringify(result)} />
          )}
          {!!run.signalCount && <Signals run={run} />}
        </div>
        <div>
          {error !== undefined && (
            <Section title="Error">
              <Code kind="error">{error}</Code>
              {stack !== undefined && <Code>{stack}</Code>}
            </Section>
          )}
          <Section title="Details">
            <PropertyList
              facts={[
                ["Started", <Time at={createdAt} />],
                ["Finished", finishedAt && <Time at={finishedAt} />],
                ["Parent run", parent && <RunLink workflow={parent.workflow} id={parent.id} />],
                ["Fork of", forkOf && <RunLink workflow={workflow} id={forkOf} />],
                ["Tags", tags && <a href={pageUrl("workflows", { tags })}>{tags}</a>],
                ["Key", run.key],
                ["Priority", run.priority],
                ["Version", run.version],
                ["Restarts", run.restarts],
                ["Event", <a href={pageUrl("event", { topic, id })}>{`${topic} / ${id}`}</a>],
              ]}
            />
          </Section>
          <RecentAuditEntries topic={topic} id={id} />
        </div>
      </div>
    </>
  );
}

function Signals({ run: { workflow, id, signalCount } }: { readonly run: WorkflowRun }) {
  const load = (signal: AbortSignal) => callApi("listWorkflowSignals", { workflow, id }, signal);
  const poll = usePoll(["signals", workflow, id, signalCount], load, Infinity);
  return (
    <Section
      title="Signals"
      aside={poll.value?.next && `The first ${formatCount(poll.value.items.length)}`}
    >
      <PollResult poll={poll}>
        {({ items }) => (
          <Table
            label="Signals"
            columns={signalColumns}
            rows={items.toSorted((a, b) => a.at - b.at)}
          />
        )}
      </PollResult>
    </Section>
  );
}

function State({ run }: { readonly run: WorkflowRun }) {
  const [first, ...rest] = describeRunState(run, currentTime.value);
  return (
    <p class="state">
      <b class={run.state === "failed" || run.blocked ? "bad" : undefined}>{first}</b>{" "}
      {rest.join(" ")}
    </p>
  );
}
