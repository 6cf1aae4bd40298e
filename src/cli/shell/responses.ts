/** Declares the types of the server responses that the shell reads. */
import type { StoredScheduleSchema } from "../../protocols/http/event-json.ts";
import type {
  eventLifecycleFieldSchemas,
  TopicActivitySchema,
} from "../../protocols/http/monitor/monitor-json.ts";
import type { GroupSchema } from "../../protocols/http/routes/group-routes.ts";
import type { BulkTaskSchema } from "../../protocols/http/routes/bulk-task-routes.ts";
import type { DeadLetterErrorSchema } from "../../protocols/http/routes/monitor-routes.ts";
import type { TopicSchema } from "../../protocols/http/routes/topic-routes.ts";
import type { WorkflowSchema } from "../../protocols/http/workflows/run-schemas.ts";
import type { InferSchemaValue } from "../../protocols/http/schema.ts";

/** The response type of schema `S`, in which only the fields `Needed` are required. */
type PartialResponse<S, Needed extends keyof InferSchemaValue<S>> = Partial<InferSchemaValue<S>> &
  Pick<InferSchemaValue<S>, Needed>;

export type TopicResponse = PartialResponse<typeof TopicSchema, "topic" | "paused" | "pending">;
export type GroupResponse = Omit<
  PartialResponse<typeof GroupSchema, "group" | "topic" | "paused">,
  "members"
> & {
  readonly members?: readonly { readonly credits: number }[];
};
export type ScheduleResponse = Pick<
  InferSchemaValue<typeof StoredScheduleSchema>,
  "topic" | "name" | "cron" | "timeZone" | "paused" | "nextAt" | "runs"
> & { readonly lastRun?: { readonly outcome: string } };
export type DeadLetterErrorResponse = Omit<
  InferSchemaValue<typeof DeadLetterErrorSchema>,
  "example"
>;
export type TaskResponse = InferSchemaValue<typeof BulkTaskSchema>;
export type WorkflowResponse = InferSchemaValue<typeof WorkflowSchema>;
export type TopicBacklogStats = Pick<
  TopicResponse,
  "waiting" | "retrying" | "out" | "dead" | "oldestDueAt"
>;

export interface EventResponse {
  readonly topic: string;
  readonly id: string;
  readonly payload?: string;
  readonly payloadBase64?: string;
  /** The size of the whole payload, even if the response has only part of it. */
  readonly payloadBytes?: number;
  readonly meta?: Readonly<Record<string, string>>;
  readonly priority?: number;
  readonly createdAt?: number;
  readonly state?: string;
  readonly dueAt?: number;
}

export interface DeadLetterResponse extends EventResponse {
  readonly group: string;
  readonly attempts: number;
  readonly lastError: string;
  readonly deadAt: number;
}

/** An entry in an event's history, or a notification sent to the watchers of a topic. */
export type EventLifecycleEntry = Omit<InferSchemaValue<typeof TopicActivitySchema>, "id"> & {
  readonly id?: string;
};

export interface EventHistoryResponse extends EventResponse {
  readonly state: string;
  readonly groups: InferSchemaValue<typeof eventLifecycleFieldSchemas.groups>;
  readonly history: readonly EventLifecycleEntry[];
}

export interface SearchResponse<Item> {
  readonly items: readonly Item[];
  readonly next?: string;
  readonly scanned: number;
}

export interface SeriesResponse {
  readonly name?: string;
  readonly tags?: Readonly<Record<string, string>>;
  readonly columns?: readonly string[];
  readonly values?: readonly (readonly (string | number | bigint | boolean | null)[])[];
}

export interface StatementResponse {
  readonly statement_id?: number;
  readonly series?: readonly SeriesResponse[];
  readonly messages?: readonly { readonly text: string }[];
  readonly error?: string;
}
