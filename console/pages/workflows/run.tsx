/** The page of a single workflow run. */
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
import { useApiPoll } from "../../state/poll.ts";
import { WORKFLOW_PREFIX } from "../../text/job-names.ts";
import { RecentAuditEntries } from "../server/changes.tsx";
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
  const poll = useApiPoll("getWorkflowRun", { workflow, id });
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

function Details({ run }: { readonly run: WorkflowRun }) {
  const { id, input, result, error, stack, signals, parent, createdAt, finishedAt } = run;
  const topic = WORKFLOW_PREFIX + run.workflow;
  return (
    <>
      <State run={run} />
      <StepLanes run={run} />
      <div class="columns">
        <div>
          <ValueViewer title="Input" name={`${id}-input`} value={JSON.stringify(input)} />
          {result !== undefined && (
            <ValueViewer title="Result" name={`${id}-result`} value={JSON.stringify(result)} />
          )}
          {signals.length > 0 && (
            <Section title="Signals">
              <Table label="Signals" columns={signalColumns} rows={signals} />
            </Section>
          )}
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

function State({ run }: { readonly run: WorkflowRun }) {
  const [first, ...rest] = describeRunState(run, currentTime.value);
  return (
    <p class="state">
      <b class={run.state === "failed" ? "bad" : undefined}>{first}</b> {rest.join(" ")}
    </p>
  );
}
