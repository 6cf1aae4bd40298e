/**
 * A job: work on many events or keys that the database does by itself, at a pace.
 *
 *   running ⇄ paused
 *      └──▶ done | stopped | failed
 *
 * Its row is this as JSON, and is written by the operations that do its work. So it goes on after a
 * restart, or on another node, and changes no event twice.
 */
import { invalid } from "../../base/invalid-argument.ts";
import type { Key } from "../../base/key.ts";
import { checkWellFormed } from "../../base/well-formed.ts";
import type { DeadCursor } from "../../models/events/monitor/dead-scan.ts";
import type { ScanCursor } from "../../models/events/monitor/event-scan.ts";
import type { EventsApi, EventState } from "../events/events-api.ts";
import type { EventFilter } from "./filter.ts";

export const jobActions = ["cancel", "move", "retry", "purge", "delete-keys"] as const;
export type JobAction = (typeof jobActions)[number];

export const jobStates = ["running", "paused", "done", "stopped", "failed"] as const;
export type JobState = (typeof jobStates)[number];

export const unfinishedStates: readonly EventState[] = ["pending", "ready", "retrying", "running"];

/** The operation whose rights each action on events needs. */
export const operationOf: Readonly<Record<Exclude<JobAction, "delete-keys">, keyof EventsApi>> = {
  cancel: "cancel",
  move: "reschedule",
  retry: "redriveDeadLetters",
  purge: "purgeDeadLetters",
};

export interface JobRequest {
  readonly action: JobAction;
  /** It has a topic; that of `delete-keys` has a prefix and nothing else. */
  readonly filter: EventFilter;
  /** Only counts. */
  readonly dryRun?: boolean | undefined;
  /** Of `move`: the new time. Of the others: when the job begins. */
  readonly at?: number | undefined;
  readonly perSecond?: number | undefined;
  /** It ends after so many events. */
  readonly limit?: number | undefined;
  /** As `createdAt`, but earlier: that of the dry run whose count somebody has agreed to. */
  readonly asOf?: number | undefined;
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
  /** Absent: it is about keys. */
  readonly topicId?: number | undefined;
  readonly keys?: Key | undefined;
  readonly events?: ScanCursor | undefined;
  readonly letters?: DeadCursor | undefined;
  /** Of a divided topic: its homes when the job began, and how many of their shards are done. */
  readonly parts?: { readonly homes: readonly number[]; readonly done: number } | undefined;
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
  if (action === "delete-keys") return checkKeysFilter(filter);
  if (filter.topic === undefined) throw invalid("filter.topic", undefined, "the name of a topic");
  const allowed = isOfDeadLetters(request) ? ["dead"] : unfinishedStates;
  const wrong = filter.states?.find((state) => !allowed.includes(state));
  if (wrong !== undefined) {
    throw invalid("filter.state", wrong, `${allowed.join(", ")}, for the action ${action}`);
  }
  const ofLetters = (["error", "pattern"] as const).find((name) => filter[name] !== undefined);
  if (ofLetters !== undefined && !isOfDeadLetters(request)) {
    throw invalid(`filter.${ofLetters}`, filter[ofLetters], "none, except for retry and purge");
  }
  if (action === "move" && at === undefined) throw invalid("at", at, "the new time, for move");
}

function checkKeysFilter({ prefix, ...others }: EventFilter): void {
  if (!prefix) throw invalid("filter.prefix", prefix, "a key prefix, for delete-keys");
  checkWellFormed("Key prefix", prefix);
  const [name, value] = Object.entries(others).find(([, each]) => each !== undefined) ?? [];
  if (name !== undefined) throw invalid(`filter.${name}`, value, "only a prefix, for delete-keys");
}
