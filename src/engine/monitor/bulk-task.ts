/**
 * A bulk task changes many events or keys in the background, optionally at a limited rate.
 *
 *   running ⇄ paused
 *      └──▶ done | stopped | failed
 *
 * The task is stored as JSON, in the same transactions that do its work. So it resumes after a
 * restart or failover, and never changes an event twice.
 */
import { invalidFieldError } from "../../base/invalid-argument.ts";
import type { Key } from "../../base/key.ts";
import { checkWellFormedUnicode } from "../../base/well-formed.ts";
import type { DeadLetterCursor } from "../../models/events/monitor/dead-scan.ts";
import type { ScanCursor } from "../../models/events/monitor/event-scan.ts";
import type { RunScanCursor } from "../../models/events/monitor/run-scan.ts";
import type { EventsApi, EventState } from "../events/events-api.ts";
import type { EventFilter } from "./filter.ts";

export const bulkTaskActions = ["cancel", "move", "retry", "purge", "delete-keys"] as const;
export type BulkTaskAction = (typeof bulkTaskActions)[number];

export const bulkTaskStates = ["running", "paused", "done", "stopped", "failed"] as const;
export type BulkTaskState = (typeof bulkTaskStates)[number];

export const unfinishedEventStates: readonly EventState[] = [
  "pending",
  "ready",
  "retrying",
  "running",
];

/** Maps each action on events to the operation whose permissions it requires. */
export const requiredOperationByTaskAction: Readonly<
  Record<Exclude<BulkTaskAction, "delete-keys">, keyof EventsApi>
> = {
  cancel: "cancel",
  move: "reschedule",
  retry: "redriveDeadLetters",
  purge: "purgeDeadLetters",
};

export interface BulkTaskRequest {
  readonly action: BulkTaskAction;
  /** The filter must name a topic, except for `delete-keys`, which takes only a prefix. */
  readonly filter: EventFilter;
  /** If true, the task counts matches without changing anything. */
  readonly dryRun?: boolean | undefined;
  /** The new due time for `move`. For other actions, the time at which the task starts. */
  readonly at?: number | undefined;
  readonly perSecond?: number | undefined;
  /** The maximum number of events to change. */
  readonly limit?: number | undefined;
  /** An earlier cutoff than `createdAt`: the time of the dry run whose count the user confirmed. */
  readonly asOf?: number | undefined;
}

export interface BulkTask extends BulkTaskRequest {
  readonly id: number;
  readonly state: BulkTaskState;
  /** The name of the user who started the task. */
  readonly user: string;
  /** The creation time, in shard time. Events published or dead-lettered later are not changed. */
  readonly createdAt: number;
  readonly endedAt?: number | undefined;
  readonly scanned: number;
  /** The number of events changed so far, or matched in a dry run. */
  readonly matched: number;
  /** The ids of the first few matches. */
  readonly sample: readonly string[];
  /** The error message, if the task has failed. */
  readonly error?: string | undefined;
}

export interface BulkTaskRow extends BulkTask {
  readonly namespaceId: number;
  /** The id of the task's topic. It is absent for a task on keys. */
  readonly topicId?: number | undefined;
  readonly keys?: Key | undefined;
  readonly events?: ScanCursor | undefined;
  /** It is set when a cancel has scanned the events, and looks for runs with newer ones. */
  readonly runs?: RunScanCursor | undefined;
  /** For a cancel, the number of the notes (task-moves.ts) with which the cursors are valid. */
  readonly movesNumber?: number | undefined;
  readonly letters?: DeadLetterCursor | undefined;
  /**
   * For a divided topic, its partitions' shards when the task began, and how many shards are
   * finished.
   */
  readonly parts?: { readonly homes: readonly number[]; readonly done: number } | undefined;
}

export function isTaskFinished({ state }: BulkTask): boolean {
  return state !== "running" && state !== "paused";
}

export function isDeadLetterTask({ action }: BulkTaskRequest): boolean {
  return action === "retry" || action === "purge";
}

export function cancelsEvents({ action, dryRun }: BulkTaskRequest): boolean {
  return action === "cancel" && dryRun !== true;
}

/** Throws INVALID_ARGUMENT for a filter that does not suit the action. */
export function checkBulkTaskRequest(request: BulkTaskRequest): void {
  const { action, filter, at } = request;
  if (action === "delete-keys") return checkKeysFilter(filter);
  if (filter.topic === undefined)
    throw invalidFieldError("filter.topic", undefined, "the name of a topic");
  const allowed = isDeadLetterTask(request) ? ["dead"] : unfinishedEventStates;
  const wrong = filter.states?.find((state) => !allowed.includes(state));
  if (wrong !== undefined) {
    throw invalidFieldError(
      "filter.state",
      wrong,
      `${allowed.join(", ")}, for the action ${action}`,
    );
  }
  const deadLetterField = (["error", "pattern"] as const).find(
    (name) => filter[name] !== undefined,
  );
  if (deadLetterField !== undefined && !isDeadLetterTask(request)) {
    throw invalidFieldError(
      `filter.${deadLetterField}`,
      filter[deadLetterField],
      "none, except for retry and purge",
    );
  }
  if (action === "move" && at === undefined)
    throw invalidFieldError("at", at, "the new time, for move");
}

function checkKeysFilter({ prefix, ...others }: EventFilter): void {
  if (!prefix) throw invalidFieldError("filter.prefix", prefix, "a key prefix, for delete-keys");
  checkWellFormedUnicode("Key prefix", prefix);
  const [name, value] = Object.entries(others).find(([, each]) => each !== undefined) ?? [];
  if (name !== undefined)
    throw invalidFieldError(`filter.${name}`, value, "only a prefix, for delete-keys");
}
