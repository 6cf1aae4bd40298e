/** What the shell reads of the server's answers; /openapi.json has all of it. */
import type { JobAction, JobState } from "../../engine/monitor/job.ts";

export interface Backlog {
  readonly waiting?: number;
  readonly retrying?: number;
  readonly out?: number;
  readonly dead?: number;
  readonly oldestDueAt?: number;
}

export interface TopicAnswer extends Backlog {
  readonly topic: string;
  readonly paused: boolean;
  readonly pending: number;
  readonly nextDueAt?: number;
  readonly fired?: number;
  readonly groups?: number;
}

export interface GroupAnswer extends Backlog {
  readonly group: string;
  readonly topic: string;
  readonly paused: boolean;
  readonly totals?: {
    readonly acknowledged: number;
    readonly failed: number;
    readonly died: number;
  };
  readonly nextStartAt?: number;
  readonly memberCount?: number;
  readonly members?: readonly { readonly credits: number }[];
}

export interface ScheduleAnswer {
  readonly topic: string;
  readonly name: string;
  readonly cron: string;
  readonly timeZone: string;
  readonly paused: boolean;
  readonly nextAt?: number;
  readonly runs: number;
  readonly lastRun?: { readonly outcome: string };
}

export interface EventAnswer {
  readonly topic: string;
  readonly id: string;
  readonly payload?: string;
  readonly payloadBase64?: string;
  /** Of the whole payload. */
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

export interface ErrorAnswer {
  readonly topic: string;
  readonly group: string;
  readonly pattern: string;
  readonly count: number;
  readonly firstAt: number;
  readonly lastAt: number;
}

/** An entry of an event's history, or of what a topic's watchers are sent. */
export interface NoteAnswer {
  readonly id?: string;
  readonly time: number;
  readonly kind: string;
  readonly group?: string;
  readonly attempt?: number;
  readonly startedAt?: number;
  readonly error?: string;
  readonly nextAt?: number;
  readonly to?: number;
  readonly skipped?: number;
}

export interface LifeAnswer extends EventAnswer {
  readonly state: string;
  readonly groups: readonly {
    readonly group: string;
    readonly state: string;
    readonly failures?: number;
    readonly lastError?: string;
    readonly nextAt?: number;
  }[];
  readonly history: readonly NoteAnswer[];
}

export interface SearchAnswer<Item> {
  readonly items: readonly Item[];
  readonly next?: string;
  readonly scanned: number;
}

export interface JobAnswer {
  readonly id: number;
  readonly action: JobAction;
  readonly filter: { readonly topic?: string } & Readonly<Record<string, unknown>>;
  readonly at?: number;
  readonly state: JobState;
  readonly user: string;
  readonly createdAt: number;
  readonly scanned: number;
  readonly matched: number;
  readonly sample: readonly string[];
  readonly error?: string;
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
