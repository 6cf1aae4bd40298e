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
import { formatCount, formatDuration } from "../../text/numbers.ts";
import { STEPS_PER_PAGE } from "./load-run.ts";
import type { LoadedRun } from "./load-run.ts";
import { ForkButton } from "./run-actions.tsx";
import { describeStepState } from "./run-state.ts";

const marks = {
  due: "work",
  done: "sleep",
  waiting: "wait for a signal, child or job",
  dead: "failed",
};
const markOfKind = {
  step: "due",
  transact: "due",
  sleep: "done",
  signal: "waiting",
  child: "waiting",
  job: "waiting",
  undo: "due",
} as const;

const isOpen = ({ name }: WorkflowStep): boolean => name === urlParam("step");

export function StepLanes({ run }: { readonly run: LoadedRun }) {
  return (
    <Section title="Steps" aside={<Legend marks={marks} />}>
      <Pager run={run} />
      {run.page.length === 0 ? (
        <EmptyState>No steps are recorded.</EmptyState>
      ) : (
        <Table
          label="Steps"
          kind="lanes"
          columns={columnsOf(run, run.finishedAt ?? currentTime.value)}
          rows={run.page}
          keyOf={({ name }) => name}
          isOpen={isOpen}
          details={(step) => <StepDetails run={run} step={step} />}
        />
      )}
    </Section>
  );
}

function Pager({ run: { skipped, page, stepCount = 0 } }: { readonly run: LoadedRun }) {
  if (stepCount <= STEPS_PER_PAGE) return null;
  const end = skipped + page.length;
  const link = (title: string, skip?: number) => <a href={currentUrlWith({ skip })}>{title}</a>;
  return (
    <div class="toolbar">
      <span>
        Steps {formatCount(skipped + 1)} to {formatCount(end)} of {formatCount(stepCount)}
      </span>
      {skipped > 0 && [link("First", 0), link("Earlier", Math.max(0, skipped - STEPS_PER_PAGE))]}
      {end < stepCount && [link("Later", end), link("Latest")]}
    </div>
  );
}

function columnsOf(run: LoadedRun, end: number): readonly Column<WorkflowStep>[] {
  // Workers write the times of steps, and their clocks may differ from the server's.
  const endOf = ({ startedAt, finishedAt = end }: WorkflowStep) => Math.max(startedAt, finishedAt);
  const { page, skipped, createdAt, restarts, stepCount = 0 } = run;
  const isFirst = skipped === 0 && restarts === undefined;
  const isLast = skipped + page.length >= stepCount;
  const from = Math.min(isFirst ? createdAt : end, ...page.map(({ startedAt }) => startedAt));
  const length = (Math.max(isLast ? end : 0, from + 100, ...page.map(endOf)) - from) * 1.04;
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
    {
      title: "Kind",
      isSpare: true,
      cell: ({ kind, signals }) => <span class="dim">{signals ? "select" : kind}</span>,
    },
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

function StepDetails({ run, step }: { readonly run: WorkflowRun; readonly step: WorkflowStep }) {
  const { name, startedAt, finishedAt, until, signal, child, result, error, stack } = step;
  const { signals, job, undoes, attempts = [] } = step;
  return (
    <>
      <PropertyList
        facts={[
          ["Started", <Time at={startedAt} />],
          ["Finished", finishedAt && <Time at={finishedAt} />],
          ["Waits until", finishedAt === undefined && until && <Time at={until} />],
          ["Waits for", signals?.join(", ")],
          ["Signal", signal],
          ["Undoes", undoes],
          ["Job", job && <a href={pageUrl("event", job)}>{`${job.topic} / ${job.id}`}</a>],
          ["Child run", child && <RunLink workflow={child.workflow} id={child.id} />],
          ...attempts.map(
            (each) =>
              [
                `Attempt ${each.attempt}`,
                <>
                  <Time at={each.at} /> <span class="bad">{each.error}</span>
                </>,
              ] as const,
          ),
        ]}
      />
      {error !== undefined && <Code kind="error">{error}</Code>}
      {stack !== undefined && <Code>{stack}</Code>}
      {result !== undefined && (
        <ValueViewer title="Result" name={name} value={JSON.stringify(result)} />
      )}
      {step.kind !== "undo" && <ForkButton run={run} from={name} />}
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
