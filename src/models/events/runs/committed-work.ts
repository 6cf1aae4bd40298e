/**
 * Stores the work of a cross-shard transaction whose worker lost its run or delivery after the
 * transaction was prepared. Another shard has committed it, so the work must not be repeated.
 */
import type { RunOperation } from "./open-run.ts";
import { writeOutput } from "./output-streams.ts";
import type { RunCommand, SaveRunRequest } from "../run-data/run-requests.ts";
import { changeStep, findStep } from "./run-steps.ts";

export function storeCommittedWork(op: RunOperation, { operation, request }: RunCommand): void {
  const { id } = request;
  if (id === undefined) return;
  if (operation === "saveRun") storeDoneSteps(op, id, request);
  if (operation !== "writeOutput") return;
  const event = op.deps.events.find(op.tx, op.topic, id);
  if (event !== undefined) writeOutput(op, request, { ...event.position, id });
}

function storeDoneSteps(op: RunOperation, id: string, { revision, steps = [] }: SaveRunRequest) {
  const run = op.find(id);
  if (run === undefined || run.row.historyId > revision) return;
  for (const step of steps) {
    const hasEnded = findStep(op.tx, run.keys, step.name)?.sequence !== undefined;
    if (step.state === "done" && !hasEnded) changeStep(run, step);
  }
  // A worker that has taken the run meanwhile must read its steps again.
  run.row.epoch = ++run.row.revision;
}
