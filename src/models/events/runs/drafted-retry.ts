/**
 * Looks at the children of a large run in time slices, before the run is retried. The draft reopens
 * the steps of failed children, and finds the unfinished children that need no message.
 *
 * Each child is a part. A run gets no new child without a change of its row, which ends the draft.
 */
import { readKeyText } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Steps } from "../../../base/steps.ts";
import type { DraftPart, WriteDraft } from "../../../shard/write-draft.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { topicRef } from "../messages/topic-ref.ts";
import type { RunMessage } from "../results/run-message.ts";
import type { RunAddress } from "../run-data/run-requests.ts";
import { isRunRetryable } from "../run-data/run-types.ts";
import type { RunRow } from "../run-data/run-types.ts";
import { decodeJsonRowValue, encodeJsonRowValue, prefixUpperBound } from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";
import type { ChildStartDependencies } from "./drafted-child-starts.ts";
import type { DraftedRetry } from "./open-run.ts";
import { reopenIfChildFailed } from "./run-children.ts";
import { RowBudget, RunDataKeys, runRowKey } from "./run-keys.ts";

/** Fewer children are checked within about 20 ms. */
const DRAFTED_STEPS_MIN = 1500;
const STEP_CHILDREN = 64;

export function isLargeRetry(row: RunRow | undefined): boolean {
  return row?.hasChildren === true && row.steps >= DRAFTED_STEPS_MIN && isRunRetryable(row);
}

export function* writeRetry(
  draft: WriteDraft,
  { topic, id, deps }: { topic: Topic; id: string; deps: ChildStartDependencies },
): Steps<DraftedRetry["result"] | undefined> {
  const { catalog, runs, tip } = deps;
  const { namespaceId } = topic;
  const stored = draft.getChecked(runRowKey(topic.id, id));
  if (stored === undefined) return undefined;
  const row = decodeJsonRowValue<RunRow>(stored);
  const keys = new RunDataKeys(topic.id, id);
  const parts: [step: string, DraftPart][] = [];
  const samples = new Map<Topic, RunMessage>();
  yield* forEachStep(tip, keys.part("openChild"), (step, value) => {
    const part = draft.beginPart();
    parts.push([step, part]);
    const child = decodeJsonRowValue<RunAddress>(value);
    const link = { topic: topic.name, id, historyId: row.historyId, step };
    const action = { kind: "resumeChild", link, force: false } as const;
    const message = { kind: "run", namespaceId, ...child, action } as const;
    const target = catalog.find(topicRef(namespaceId, child.topic));
    if (target === undefined || runs.mayReachStoppedRun(tip, message)) return draft.drop(part);
    samples.set(target, message);
    draft.getChecked(keys.named("openChild", step));
    draft.getChecked(runRowKey(target.id, child.id));
  });
  const write = (key: Key, value: unknown) => draft.put(key, encodeJsonRowValue(value));
  const run = { row, keys, write, tx: draft, op: { now: runs.clock.now() } };
  yield* forEachStep(tip, keys.part("childEnd"), (step) => {
    parts.push([step, draft.beginPart()]);
    reopenIfChildFailed(run, step);
  });
  return (op) => {
    if (op.topic !== topic) return undefined;
    for (const [target, message] of samples)
      if (catalog.find(target.ref) !== target || !deps.isLocal(op.tx, message)) return undefined;
    if (!draft.applyTo(op.tx)) return undefined;
    return parts.filter(([, part]) => part.isDropped).map(([step]) => step);
  };
}

/** Each step reads its own page of rows, so that they are current when they are visited. */
function* forEachStep(
  tip: ReadView,
  prefix: Key,
  visit: (step: string, value: Uint8Array) => void,
): Steps<void> {
  for (let start = prefix; ; yield) {
    const budget = new RowBudget(STEP_CHILDREN);
    for (const [key, value] of tip.range(start, prefixUpperBound(prefix))) {
      visit(readKeyText(key, prefix.length).text, value);
      start = `${key}\0`;
      budget.spend(value.length);
      if (budget.isSpent) break;
    }
    if (!budget.isSpent) return;
  }
}
