/**
 * Draws the steps of a run on a timeline. The timeline ends now or when the run ended, so that a
 * distant timeout does not compress the finished steps.
 */
import type { WorkflowRun, WorkflowStep } from "../../api/schemas.ts";
import { ElapsedTicks } from "../../parts/elapsed-ticks.tsx";
import { Code, EmptyState, PropertyList, Section } from "../../parts/layout.tsx";
import { Legend } from "../../parts/legend.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Time } from "../../parts/time.tsx";
import { ValueViewer } from "../../parts/value.tsx";
import { currentUrlWith, pageUrl, urlParam } from "../../state/address.ts";
import { now, currentTime } from "../../state/clock.ts";
import { formatDuration } from "../../text/numbers.ts";
import { describeStepState } from "./run-state.ts";

const marks = { due: "work", done: "sleep", waiting: "wait for a signal or child", dead: "failed" };
const markOfKind = {
  step: "due",
  transact: "due",
  sleep: "done",
  signal: "waiting",
  child: "waiting",
} as const;

const isOpen = ({ name }: WorkflowStep): boolean => name === urlParam("step");

export function StepLanes({ run }: { readonly run: WorkflowRun }) {
  return (
    <Section title="Steps" aside={<Legend marks={marks} />}>
      {run.steps.length === 0 ? (
        <EmptyState>No steps are recorded.</EmptyState>
      ) : (
        <Table
          label="Steps"
          kind="lanes"
          columns={columnsOf(run, run.finishedAt ?? currentTime.value)}
          rows={run.steps}
          keyOf={({ name }) => name}
          isOpen={isOpen}
          details={(step) => <StepDetails step={step} />}
        />
      )}
    </Section>
  );
}

function columnsOf(run: WorkflowRun, end: number): readonly Column<WorkflowStep>[] {
  // Workers write the times of steps, and their clocks may differ from the server's.
  const endOf = ({ startedAt, finishedAt = end }: WorkflowStep) => Math.max(startedAt, finishedAt);
  const from = Math.min(run.createdAt, ...run.steps.map(({ startedAt }) => startedAt));
  const length = (Math.max(end, from + 100, ...run.steps.map(endOf)) - from) * 1.04;
  const percent = (ms: number): string => `${(ms / length) * 100}%`;
  const lane = (step: WorkflowStep) => (
    <svg class="life" height="30" aria-hidden="true">
      <rect
        class={step.state === "failed" ? "dead" : markOfKind[step.kind]}
        x={percent(step.startedAt - from)}
        width={percent(Math.max(endOf(step) - step.startedAt, length / 200))}
        y="8"
        height="14"
      />
    </svg>
  );
  const head = <ElapsedTicks from={from} length={length} />;
  return [
    {
      title: "Step",
      cell: (step) => (
        <a class="name" href={currentUrlWith({ step: isOpen(step) ? undefined : step.name })}>
          {step.name}
        </a>
      ),
    },
    { title: "Kind", isSpare: true, cell: ({ kind }) => <span class="dim">{kind}</span> },
    { title: "Time line", head, kind: "wide", cell: lane },
    { title: "Time", kind: "number", cell: (step) => formatDuration(endOf(step) - step.startedAt) },
    {
      title: "State",
      cell: (step) => (
        <span class={step.error ? "bad" : undefined}>{describeStepState(run, step, now())}</span>
      ),
    },
  ];
}

function StepDetails({ step }: { readonly step: WorkflowStep }) {
  const { name, startedAt, finishedAt, until, signal, child, result, error, stack } = step;
  return (
    <>
      <PropertyList
        facts={[
          ["Started", <Time at={startedAt} />],
          ["Finished", finishedAt && <Time at={finishedAt} />],
          ["Waits until", finishedAt === undefined && until && <Time at={until} />],
          ["Signal", signal],
          ["Child run", child && <RunLink workflow={child.workflow} id={child.id} />],
        ]}
      />
      {error !== undefined && <Code kind="error">{error}</Code>}
      {stack !== undefined && <Code>{stack}</Code>}
      {result !== undefined && (
        <ValueViewer title="Result" name={name} value={JSON.stringify(result)} />
      )}
    </>
  );
}

export function RunLink({ workflow, id }: Pick<WorkflowRun, "workflow" | "id">) {
  return (
    <a href={pageUrl("run", { workflow, id })}>
      {workflow} / {id}
    </a>
  );
}
