/** Describes the state of a workflow run and of its steps in English. */
import type { WorkflowRun, WorkflowRunSummary, WorkflowStep } from "../../api/schemas.ts";
import { formatDuration, plural } from "../../text/numbers.ts";
import { formatRelativeTime, isHeldDueTime, formatShortTime } from "../../text/times.ts";

const STEPS_NAMED = 3;

export function isRunActive({ state }: WorkflowRun): boolean {
  return state === "running" || state === "waiting";
}

export function runStateLabel({ state, blocked, undoing, needsForce }: WorkflowRunSummary): string {
  if (blocked) return "blocked";
  if (undoing) return "undoing";
  return state === "failed" && needsForce ? "failed, needs force" : state;
}

export function describeRunState(run: WorkflowRun, now: number): string[] {
  const { state, createdAt, finishedAt = now, steps } = run;
  const end = `at ${formatShortTime(finishedAt, now)}, after ${formatDuration(finishedAt - createdAt)}.`;
  if (state === "completed") return [`Completed ${end}`];
  if (state === "cancelled") return [`Cancelled ${end}`];
  if (state === "failed") return [`Failed ${end}`];
  const { blocked, undoing, version, startAt = 0 } = run;
  if (blocked) {
    const needed = version ? `version ${version} of the workflow or later` : "a newer library";
    return ["Blocked.", `No worker can take this run: it needs ${needed}.`];
  }
  if (!undoing && startAt > now) return [`Starts ${formatRelativeTime(startAt, now)}.`];
  const unfinished = steps.filter((step) => step.finishedAt === undefined).slice(0, STEPS_NAMED);
  const activity = state === "waiting" ? "Waiting." : "Running, or waiting for a worker.";
  return [
    undoing ? `Undoing its steps, to end as ${undoing}.` : activity,
    ...unfinished.map((step) => `Step ${step.name}: ${describeStepState(run, step, now)}.`),
  ];
}

export function describeStepState(run: WorkflowRun, step: WorkflowStep, now: number): string {
  const { kind, state, failures, until = Infinity } = step;
  if (state === "failed") return failures > 1 ? `failed ${failures} times` : "failed";
  if (step.undone) return "undone";
  if (state === "done") {
    if (step.signals && step.signal) return `received ${step.signal}`;
    if (kind === "signal") return step.result === undefined ? "timed out" : "received";
    return failures === 0 ? "done" : `done after ${plural(failures, "failure")}`;
  }
  // A step keeps its last state when its run ends.
  if (!isRunActive(run) || (run.undoing && kind !== "undo" && state === "waiting"))
    return "not finished";
  if (state === "running") return "running";
  if (kind === "child") return "waiting for the child run";
  if (kind === "job") return "waiting for the job";
  if (until <= now) return "waiting for a worker";
  if (isHeldDueTime(until)) return kind === "signal" ? "waiting for a signal" : "held";
  const when = formatRelativeTime(until, now);
  if (kind === "signal") return `waiting for a signal, times out ${when}`;
  return kind === "sleep" ? `wakes ${when}` : `attempt ${failures + 1} ${when}`;
}
