/**
 * Writes the steps of a large save to a draft (shard/write-draft.ts), so that the operation that
 * saves them is short. The draft depends on the run's row, so any change of the run ends it.
 */
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { WriteDraft } from "../../../shard/write-draft.ts";
import type { RunMessage } from "../results/run-message.ts";
import type { SaveRunRequest, StepChange } from "../run-data/run-requests.ts";
import type { RunRow } from "../run-data/run-types.ts";
import { decodeJsonRowValue, encodeJsonRowValue } from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";
import { DraftedChildStarts } from "./drafted-child-starts.ts";
import type { ChildStartDependencies } from "./drafted-child-starts.ts";
import { retentionOfRun } from "./open-run.ts";
import type { DraftedSteps, OpenRun } from "./open-run.ts";
import { startChild } from "./run-children.ts";
import type { ParentRun } from "./run-children.ts";
import { RunDataKeys, runRowKey } from "./run-keys.ts";
import { changeStep } from "./run-steps.ts";

/** Fewer steps are stored within about 20 ms. */
const DRAFTED_STEPS_MIN = 1500;
/** A step that starts a child counts as this many. The saves of the library's workers stay smaller. */
const CHILD_STEPS = 5;
/** After this many drafts with outdated children, the operation starts the children itself. */
export const SAVE_DRAFTS_MAX = 3;

/** The request need not be valid. */
export function isLargeSave(request: SaveRunRequest | undefined): boolean {
  const steps = request?.steps;
  if (!Array.isArray(steps) || steps.length * CHILD_STEPS < DRAFTED_STEPS_MIN) return false;
  const children = steps.filter((step?: StepChange) => step?.start !== undefined).length;
  return steps.length + children * (CHILD_STEPS - 1) >= DRAFTED_STEPS_MIN;
}

interface SavedRun {
  readonly topic: Topic;
  readonly id: string;
  readonly deps: ChildStartDependencies;
}

/** Writes the steps up to the first undo, or the first child of a stopped run. */
export function* writeSteps(
  draft: WriteDraft,
  { steps = [], documentSignals = [], revision }: SaveRunRequest,
  { topic, id, deps }: SavedRun,
): Steps<DraftedSteps["result"] | undefined> {
  const stored = draft.getChecked(runRowKey(topic.id, id));
  const row = stored && decodeJsonRowValue<RunRow>(stored);
  if (row?.revision !== revision || documentSignals.length > 0) return undefined;
  const { namespaceId } = topic;
  const messages: RunMessage[] = [];
  const run: ParentRun = {
    topic: topic.name,
    id,
    row,
    retentionMs: retentionOfRun(row),
    keys: new RunDataKeys(topic.id, id),
    tx: draft,
    op: {
      now: deps.runs.clock.now(),
      deps: deps.runs,
      send: (to, action) =>
        void messages.push({ kind: "run", namespaceId, topic: to.topic, id: to.id, action }),
    },
    write: (key, value) => draft.put(key, encodeJsonRowValue(value)),
  };
  const meter = new StepMeter();
  let count = 0;
  for (const change of steps) {
    const { name, kind, start, result } = change;
    if (kind === "undo" || (start !== undefined && row.stop !== undefined)) break;
    // The end of an earlier child need not change the run's row.
    if (start !== undefined) draft.getChecked(run.keys.named("childEnd", name));
    startChild(run, change, changeStep(run, change));
    count++;
    if (meter.add((result?.length ?? 0) + (start?.input.length ?? 0))) yield;
  }
  const starts = new DraftedChildStarts(deps, draft);
  yield* starts.write(messages);
  return { topic, id, row, count, starts };
}

/** Applies the operation's drafted steps, if they are still valid, and returns their number. */
export function applyDraftedSteps(run: OpenRun): number {
  const { op, tx } = run;
  if (op.draftedSteps === undefined) return 0;
  const { draft, result } = op.draftedSteps;
  if (result.topic !== op.topic || result.id !== run.id || !draft.isValidAfter(tx)) return 0;
  const messages = result.starts.check(tx);
  if (!draft.applyTo(tx)) return 0;
  // The operation may be undone and run again, so it must not change the draft's row.
  Object.assign(run.row, structuredClone(result.row));
  op.afterwards(() => result.starts.finish(tx));
  for (const message of messages) op.send(message, message.action);
  return result.count;
}
