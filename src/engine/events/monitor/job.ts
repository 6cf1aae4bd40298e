/**
 * A job: work on many events that the database does by itself, at a pace.
 *
 *   running ⇄ paused
 *      └──▶ done | stopped | failed
 *
 * Its row is this as JSON, and is written by the operations that do its work. So it goes on after a
 * restart, or on another node, and changes no event twice.
 */
import { invalid } from "../../../base/invalid-argument.ts";
import type { DeadCursor } from "../../../models/events/monitor/dead-scan.ts";
import type { ScanCursor } from "../../../models/events/monitor/event-scan.ts";
import type { EventsApi, EventState } from "../events-api.ts";
import type { EventFilter } from "./filter.ts";

export const jobActions = ["cancel", "move", "retry", "purge"] as const;
export type JobAction = (typeof jobActions)[number];

export const jobStates = ["running", "paused", "done", "stopped", "failed"] as const;
export type JobState = (typeof jobStates)[number];

export const unfinishedStates: readonly EventState[] = ["pending", "ready", "retrying", "running"];

/** The operation whose rights each action needs. */
export const operationOf: Readonly<Record<JobAction, keyof EventsApi>> = {
  cancel: "cancel",
  move: "reschedule",
  retry: "redriveDeadLetters",
  purge: "purgeDeadLetters",
};

export interface JobRequest {
  readonly action: JobAction;
  readonly filter: EventFilter & { readonly topic: string };
  /** Only counts. */
  readonly dryRun?: boolean | undefined;
  /** Of `move`: the new time. Of the others: when the job begins. */
  readonly at?: number | undefined;
  readonly perSecond?: number | undefined;
  /** It ends after so many events. */
  readonly limit?: number | undefined;
}

export interface Job extends JobRequest {
  readonly id: number;
  readonly state: JobState;
  /** Who started it. */
  readonly user: string;
  /** Shard time. Events that are published later, or die later, are left alone. */
  readonly createdAt: number;
  readonly endedAt?: number | undefined;
  readonly scanned: number;
  /** Events that it has changed, or would. */
  readonly matched: number;
  /** Ids of the first ones. */
  readonly sample: readonly string[];
  /** Why it has failed. */
  readonly error?: string | undefined;
}

export interface JobRow extends Job {
  readonly namespaceId: number;
  readonly topicId: number;
  readonly events?: ScanCursor | undefined;
  readonly letters?: DeadCursor | undefined;
}

export function isOver({ state }: Job): boolean {
  return state !== "running" && state !== "paused";
}

export function isOfDeadLetters({ action }: JobRequest): boolean {
  return action === "retry" || action === "purge";
}

/** Throws INVALID_ARGUMENT for a filter that does not suit the action. */
export function checkJob(request: JobRequest): void {
  const { action, filter, at } = request;
  const allowed = isOfDeadLetters(request) ? ["dead"] : unfinishedStates;
  const wrong = filter.states?.find((state) => !allowed.includes(state));
  if (wrong !== undefined) {
    throw invalid("filter.state", wrong, `${allowed.join(", ")}, for the action ${action}`);
  }
  const ofLetters = (["error", "pattern"] as const).find((name) => filter[name] !== undefined);
  if (ofLetters !== undefined && !isOfDeadLetters(request)) {
    throw invalid(`filter.${ofLetters}`, filter[ofLetters], "it only for retry and purge");
  }
  if (action === "move" && at === undefined) throw invalid("at", at, "the new time, for move");
}
