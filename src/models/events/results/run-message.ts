/** The outbox messages between workflow runs, their children and their jobs. */
import type { RunAddress, StartRunRequest, StepChange } from "../run-data/run-requests.ts";
import type { RunStop, StepLink } from "../run-data/run-types.ts";
import type { BatchChildOutcome } from "./batch-rows.ts";

export type RunAction =
  | { kind: "startChild"; link: StepLink; request: StartRunRequest; retentionMs: number }
  | { kind: "retryChild"; link: StepLink; force: boolean }
  | {
      kind: "startJob";
      link: StepLink;
      request: NonNullable<StepChange["start"]>;
      isRetry: boolean;
      hasDied: boolean;
      /** Set if the step's job has failed before. Earlier releases may omit `event`. */
      failed?: Pick<StepLink, "event"> | undefined;
    }
  /** Cancels a child run or a job, if it still belongs to the step. */
  | { kind: "cancelChild"; link: StepLink; stop: RunStop }
  /** Keeps a failed child run or job from being redriven, because its parent is being undone. */
  | { kind: "disownChild"; link: StepLink; stop: RunStop; isLate?: true }
  /** The reply to a "disownChild" that has cancelled a redriven job, or purged its dead letter. */
  | { kind: "redriveCancelled"; link: StepLink }
  /** Announces the parent's retry. A child run that is being undone continues afterwards. */
  | { kind: "resumeChild"; link: StepLink; force: boolean }
  /** The reply to every "resumeChild", even if the child is gone. */
  | { kind: "childResumed"; link: StepLink }
  | { kind: "childEnded"; link: StepLink; end: BatchChildOutcome; at: number }
  /** Notifies a parent that has moved that its former shard has only now started its child. */
  | { kind: "childStartedLate"; link: StepLink }
  /** Notifies a parent that its child has started under another id, because the usual one is in use. */
  | { kind: "childRenamed"; link: StepLink; child: RunAddress }
  /** Frees the slot that a cancelled run has held, unless its topic was deleted since. */
  | { kind: "freeSlot"; key: string; topicId: number }
  | { kind: "timeOut" }
  /** Cancels a run whose event a seek has skipped. */
  | { kind: "eventSkipped" }
  /** Asks a parent whether it has ended. If so, it replies with "parentEnded". */
  | { kind: "checkParent"; historyId: number; child: RunAddress }
  | { kind: "parentEnded"; at: number };

/** A message to a run or job. It goes through the outbox, so it takes effect exactly once. */
export interface RunMessage extends RunAddress {
  readonly kind: "run";
  readonly namespaceId: number;
  readonly action: RunAction;
}

/** Returns the step that will wait, if the action starts or retries a child run or a job. */
export function linkAddedBy(action: RunAction): StepLink | undefined {
  const { kind } = action;
  const isStart = kind === "startChild" || kind === "startJob" || kind === "retryChild";
  return isStart ? action.link : undefined;
}

/** Whether the action passes a cancellation on to a child or a parent. */
export function isCancellation(action: RunAction): boolean {
  if (action.kind === "childEnded") return action.end.state === "cancelled";
  return action.kind === "cancelChild" || action.kind === "disownChild";
}
