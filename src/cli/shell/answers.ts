/** Declares the types of the server responses that the shell reads. */
import type { StoredScheduleBody } from "../../protocols/http/event-json.ts";
import type { lifecycleFields, NoticeBody } from "../../protocols/http/monitor/monitor-json.ts";
import type { Group } from "../../protocols/http/routes/group-routes.ts";
import type { TaskBody } from "../../protocols/http/routes/task-routes.ts";
import type { DeadLetterErrorBody } from "../../protocols/http/routes/monitor-routes.ts";
import type { Topic } from "../../protocols/http/routes/topic-routes.ts";
import type { Workflow } from "../../protocols/http/routes/workflow-routes.ts";
import type { ValueOf } from "../../protocols/http/schema.ts";

/** The response type of schema `S`, in which only the fields `Needed` are required. */
type Answer<S, Needed extends keyof ValueOf<S>> = Partial<ValueOf<S>> & Pick<ValueOf<S>, Needed>;

export type TopicAnswer = Answer<typeof Topic, "topic" | "paused" | "pending">;
export type GroupAnswer = Omit<Answer<typeof Group, "group" | "topic" | "paused">, "members"> & {
  readonly members?: readonly { readonly credits: number }[];
};
export type ScheduleAnswer = Pick<
  ValueOf<typeof StoredScheduleBody>,
  "topic" | "name" | "cron" | "timeZone" | "paused" | "nextAt" | "runs"
> & { readonly lastRun?: { readonly outcome: string } };
export type ErrorAnswer = Omit<ValueOf<typeof DeadLetterErrorBody>, "example">;
export type TaskResponse = ValueOf<typeof TaskBody>;
export type WorkflowAnswer = ValueOf<typeof Workflow>;
export type Backlog = Pick<TopicAnswer, "waiting" | "retrying" | "out" | "dead" | "oldestDueAt">;

export interface EventAnswer {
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

export interface DeadLetterAnswer extends EventAnswer {
  readonly group: string;
  readonly attempts: number;
  readonly lastError: string;
  readonly deadAt: number;
}

/** An entry in an event's history, or a notification sent to the watchers of a topic. */
export type NoteAnswer = Omit<ValueOf<typeof NoticeBody>, "id"> & { readonly id?: string };

export interface LifeAnswer extends EventAnswer {
  readonly state: string;
  readonly groups: ValueOf<typeof lifecycleFields.groups>;
  readonly history: readonly NoteAnswer[];
}

export interface SearchAnswer<Item> {
  readonly items: readonly Item[];
  readonly next?: string;
  readonly scanned: number;
}

export interface SeriesAnswer {
  readonly name?: string;
  readonly tags?: Readonly<Record<string, string>>;
  readonly columns?: readonly string[];
  readonly values?: readonly (readonly (string | number | bigint | boolean | null)[])[];
}

export interface ResultAnswer {
  readonly statement_id?: number;
  readonly series?: readonly SeriesAnswer[];
  readonly messages?: readonly { readonly text: string }[];
  readonly error?: string;
}
