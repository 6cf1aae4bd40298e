/** The types of recurring schedules in EventsApi. */

/** Whether a schedule publishes while its last event is neither acknowledged nor dead. */
export type OverlapPolicy = "allow" | "skip";

/** What happens to occurrences that were missed while the database was not running. */
export type MissedPolicy = "skip" | "fire-once" | "fire-all";

/** A recurring schedule to create or replace. */
export interface ScheduleInput {
  readonly topic: string;
  /** Name, unique within the topic; 1 to 100 characters. */
  readonly name: string;
  /** A cron expression of five fields (six with seconds first), or an interval: "@every 90m". */
  readonly cron: string;
  /** IANA time zone; default UTC. */
  readonly timeZone?: string;
  readonly payload: Uint8Array | string | number | bigint;
  readonly meta?: Readonly<Record<string, string | number | bigint>>;
  /** Occurrences fall between `startAt` (inclusive) and `endAt` (exclusive). */
  readonly startAt?: number;
  readonly endAt?: number;
  /** Each event is delayed by a random 0 … jitterMs. */
  readonly jitterMs?: number;
  /** How missed occurrences are handled. Default "fire-once". */
  readonly missed?: MissedPolicy;
  /** Whether to publish while the previous event is unfinished. Default "allow". */
  readonly overlap?: OverlapPolicy;
  /** The priority of the schedule's events; see EventInput. */
  readonly priority?: number;
}

/** A recurring schedule in its present state. */
export interface Schedule {
  readonly topic: string;
  readonly name: string;
  readonly cron: string;
  readonly timeZone: string;
  readonly payload: Uint8Array;
  readonly meta: Readonly<Record<string, string>>;
  readonly startAt?: number;
  readonly endAt?: number;
  readonly jitterMs: number;
  readonly missed: MissedPolicy;
  /** The overlap policy, omitted if it is "allow". */
  readonly overlap?: OverlapPolicy;
  /** The priority of the schedule's events, omitted if it is 0. */
  readonly priority?: number;
  readonly paused: boolean;
  /** The next occurrence; absent when there are no more. */
  readonly nextAt?: number;
  /** The number of events published so far. */
  readonly runs: number;
}
