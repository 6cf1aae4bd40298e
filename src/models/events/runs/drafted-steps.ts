/**
 * Writes the steps of a large save to a draft (shard/write-draft.ts), so that the operation that
 * saves them is short. The draft depends on the run's row, so any change of the run ends it.
 */
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { WriteDraft } from "../../../shard/write-draft.ts";
import type { SaveRunRequest } from "../run-data/run-requests.ts";
import type { RunRow } from "../run-data/run-types.ts";
import { decodeJsonRowValue, encodeJsonRowValue } from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";
import type { DraftedSteps, OpenRun } from "./open-run.ts";
import { RunDataKeys, runRowKey } from "./run-keys.ts";
import { changeStep } from "./run-steps.ts";
import type { RunWithSteps } from "./run-steps.ts";

/** Fewer steps are stored within about 20 ms. */
const DRAFTED_STEPS_MIN = 1500;

/** The request need not be valid. */
export function isLargeSave(request: SaveRunRequest | undefined): boolean {
  return (request?.steps?.length ?? 0) >= DRAFTED_STEPS_MIN;
}

/** Writes the steps up to the first that starts a child or an undo, which affect other runs. */
export function* writeSteps(
  draft: WriteDraft,
  { steps = [], documentSignals = [], revision }: SaveRunRequest,
  { topic, id, now }: { readonly topic: Topic; readonly id: string; readonly now: number },
): Steps<DraftedSteps["result"] | undefined> {
  const stored = draft.getChecked(runRowKey(topic.id, id));
  const row = stored && decodeJsonRowValue<RunRow>(stored);
  if (row?.revision !== revision || documentSignals.length > 0) return undefined;
  const run: RunWithSteps = {
    row,
    keys: new RunDataKeys(topic.id, id),
    tx: draft,
    op: { now },
    write: (key, value) => draft.put(key, encodeJsonRowValue(value)),
  };
  const meter = new StepMeter();
  let count = 0;
  for (const change of steps) {
    if (change.start !== undefined || change.kind === "undo") break;
    changeStep(run, change);
    count++;
    if (meter.add(change.result?.length ?? 0)) yield;
  }
  return { topic, id, row, count };
}

/** Applies the operation's drafted steps, if they are still valid, and returns their number. */
export function applyDraftedSteps(run: OpenRun): number {
  const { draft, result } = run.op.draftedSteps ?? {};
  if (result?.topic !== run.op.topic || result.id !== run.id) return 0;
  if (draft?.applyTo(run.tx) !== true) return 0;
  // The operation may be undone and run again, so it must not change the draft's row.
  Object.assign(run.row, structuredClone(result.row));
  return result.count;
}
