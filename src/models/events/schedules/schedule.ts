/**
 * Defines and validates a recurring schedule, and builds the events of its occurrences.
 *
 * An occurrence becomes an ordinary event with the id `<name>@<instant>`, so publishing it again
 * after a crash is an ordinary duplicate. Its schedule time is the instant plus a jitter computed
 * from the id, so the same occurrence is always due at the same time.
 */
import { isBytes } from "../../../base/any-realm.ts";
import { CronosError } from "../../../base/errors.ts";
import { KEY_U48_MAX } from "../../../base/key.ts";
import { mixBits } from "../../../base/mix-bits.ts";
import { stringifyIfNumber } from "../../../base/number-text.ts";
import { checkWellFormedUnicode } from "../../../base/well-formed.ts";
import { checkCronRule } from "./cron.ts";
import {
  META_BYTES_MAX,
  PAYLOAD_BYTES_MAX,
  PRIORITY_MAX,
  TOPIC_CHARACTERS_MAX,
} from "../messages/event-error.ts";

/**
 * What happens to runs whose time passed while the database was not running; see dueOccurrences().
 */
export type MissedPolicy = "skip" | "fire-once" | "fire-all";

/** Whether an occurrence is published while the previous occurrence's event is unfinished. */
export type OverlapPolicy = "allow" | "skip";

/** A schedule as a caller declares it. See ScheduleInput in engine/events/events-api.ts. */
export interface ScheduleInput {
  readonly topic: string;
  readonly name: string;
  readonly cron: string;
  readonly timeZone?: string;
  readonly payload: Uint8Array | string | number | bigint;
  readonly meta?: Readonly<Record<string, string | number | bigint>>;
  readonly startAt?: number;
  readonly endAt?: number;
  readonly jitterMs?: number;
  readonly missed?: MissedPolicy;
  readonly overlap?: OverlapPolicy;
  readonly priority?: number;
}

/** The user's settings of a schedule; see engine/events/events-api.ts Schedule. */
export interface ScheduleDefinition {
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
  /** The overlap policy. It is omitted if it is "allow". */
  readonly overlap?: OverlapPolicy;
  /** The priority of the events. It is omitted if it is 0. */
  readonly priority?: number;
  readonly paused: boolean;
}

/** A schedule as it is returned to callers. See Schedule in engine/events/events-api.ts. */
export interface Schedule extends ScheduleDefinition {
  /** The next occurrence; absent when there are no more, and while paused. */
  readonly nextAt?: number;
  /** The number of occurrences published so far. */
  readonly runs: number;
}

/** The progress of a schedule; schedule-progress.ts explains the fields. */
export interface ScheduleProgress {
  readonly nextAt?: number | undefined;
  readonly runs: number;
  /**
   * Every occurrence from this time until `nextAt` was published. Schedules stored by early
   * CronosDB versions lack this field.
   */
  readonly ranFrom?: number | undefined;
  /**
   * Set after the clock was set back. The occurrences in [ranFrom, until) were already published
   * and must not run again. `at` is the highest time that the clock had reached.
   */
  readonly ahead?:
    | { readonly ranFrom: number; readonly until: number; readonly at: number }
    | undefined;
  /**
   * The id of the latest regular run. It is stored whatever `overlap` is, because a later
   * declaration may change that option.
   */
  readonly lastRun?: string | undefined;
  /** The ids of the latest manual runs since `lastRun`, oldest first. */
  readonly manualRuns?: readonly string[] | undefined;
  /** The version of the time zone database with which `nextAt` was computed. */
  readonly zones?: string;
}

export interface StoredSchedule extends ScheduleDefinition {
  readonly progress: ScheduleProgress;
}

/** The event of an occurrence. */
export interface OccurrenceEvent {
  readonly topic: string;
  readonly id: string;
  readonly at: number;
  readonly payload: Uint8Array;
  readonly meta: Readonly<Record<string, string>>;
  readonly priority: number;
}

/** The outcome of publishing occurrences: the fields of PublishOutcome that schedules use. */
export interface OccurrencePublishOutcome {
  /** The number of events that were stored, excluding duplicates. */
  readonly published: number;
  /** The partition and the offset of each occurrence's event. */
  readonly partition: ArrayLike<number>;
  readonly offset: ArrayLike<number>;
}

/**
 * The maximum length of a schedule name. It leaves space for the timestamp in the event id,
 * `<name>@<time>`.
 */
export const SCHEDULE_NAME_CHARACTERS_MAX = 100;
/** The maximum jitter: one day. */
export const JITTER_MS_MAX = 86_400_000;
/** An upper bound of the bytes that an event's id and protobuf framing take. */
const idBytesMax = 1024;
/** An upper bound of the bytes of protobuf framing for one meta entry. */
const metaEntryBytes = 16;

const missedPolicies: readonly MissedPolicy[] = ["skip", "fire-once", "fire-all"];
const overlapPolicies: readonly OverlapPolicy[] = ["allow", "skip"];

/**
 * Validates the input and applies defaults. Throws INVALID_ARGUMENT for the first invalid field.
 */
export function toScheduleDefinition(input: ScheduleInput): ScheduleDefinition {
  checkText("topic", input.topic, TOPIC_CHARACTERS_MAX);
  checkText("name", input.name, SCHEDULE_NAME_CHARACTERS_MAX);
  const { topic, name, cron, timeZone = "UTC", meta = {}, missed = "fire-once" } = input;
  const { startAt, endAt, jitterMs = 0, overlap = "allow", priority = 0 } = input;
  checkCronRule({ cron, timeZone, startAt, endAt });
  checkJitter(jitterMs);
  if (!missedPolicies.includes(missed)) refuse("missed", missedPolicies.join(", "), missed);
  if (!overlapPolicies.includes(overlap)) refuse("overlap", overlapPolicies.join(", "), overlap);
  if (!Number.isInteger(priority) || Math.abs(priority) > PRIORITY_MAX) {
    refuse("priority", `an integer from -${PRIORITY_MAX} to ${PRIORITY_MAX}`, priority);
  }
  const payload = payloadBytes(stringifyIfNumber(input.payload));
  const tags = checkedMeta(topic, meta);
  return {
    topic,
    name,
    cron,
    timeZone,
    payload,
    meta: tags,
    ...(startAt === undefined ? {} : { startAt }),
    ...(endAt === undefined ? {} : { endAt }),
    jitterMs,
    missed,
    ...(overlap === "allow" ? {} : { overlap }),
    ...(priority === 0 ? {} : { priority }),
    paused: false,
  };
}

/** Returns the event of the occurrence at `instant`. */
export function createOccurrenceEvent(
  schedule: ScheduleDefinition,
  instant: number,
): OccurrenceEvent {
  const { topic, name, payload, meta, jitterMs, priority = 0 } = schedule;
  const id = `${name}@${instant}`;
  const at = Math.min(instant + (jitterMs === 0 ? 0 : hashText(id) % (jitterMs + 1)), KEY_U48_MAX);
  return { topic, id, at, payload, meta, priority };
}

/**
 * Returns the event that runSchedule() publishes at `now`. Its id cannot collide with a regular
 * occurrence, and `number` distinguishes events of the same millisecond.
 */
export function createManualRunEvent(
  { topic, name, payload, meta, priority = 0 }: ScheduleDefinition,
  { now, number }: { readonly now: number; readonly number: number },
): OccurrenceEvent {
  return { topic, id: `${name}@${now}-${number}`, at: now, payload, meta, priority };
}

/** Returns a 32-bit hash of the text: FNV-1a over UTF-16 units, then murmur3's finalizer. */
function hashText(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) {
    hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  }
  return mixBits(hash);
}

function payloadBytes(payload: unknown): Uint8Array {
  if (typeof payload !== "string" && !isBytes(payload)) {
    refuse("payload", "bytes or a string", payload);
  }
  checkWellFormedUnicode("Schedule payload", payload);
  const bytes =
    typeof payload === "string" ? Buffer.from(payload, "utf8") : Uint8Array.from(payload);
  if (bytes.length === 0) refuse("payload", "at least 1 byte", "");
  if (bytes.length > PAYLOAD_BYTES_MAX) {
    const text = `Schedule payload must have at most ${PAYLOAD_BYTES_MAX} bytes`;
    throw new CronosError("TOO_LARGE", `${text}: got ${bytes.length}`, {
      details: { field: "payload", value: bytes.length },
    });
  }
  return bytes;
}

function checkedMeta(topic: string, meta: unknown): Record<string, string> {
  if (typeof meta !== "object" || meta === null) refuse("meta", "an object of strings", meta);
  let bytes = Buffer.byteLength(topic) + idBytesMax;
  const tags: Record<string, string> = {};
  for (const [key, given] of Object.entries(meta)) {
    const value = stringifyIfNumber(given);
    if (typeof value !== "string") refuse(`meta.${key}`, "a string", value);
    for (const text of [key, value]) checkWellFormedUnicode("Schedule meta", text);
    bytes += Buffer.byteLength(key) + Buffer.byteLength(value) + metaEntryBytes;
    tags[key] = value;
  }
  if (bytes > META_BYTES_MAX) refuse("meta", `at most ${META_BYTES_MAX} bytes`, `${bytes} bytes`);
  return tags;
}

function checkText(field: string, value: unknown, charactersMax: number): void {
  checkWellFormedUnicode(`Schedule ${field}`, value);
  if (typeof value === "string" && value.length >= 1 && value.length <= charactersMax) return;
  refuse(field, `a string of 1 to ${charactersMax} characters`, value);
}

function checkJitter(jitterMs: number): void {
  if (Number.isInteger(jitterMs) && jitterMs >= 0 && jitterMs <= JITTER_MS_MAX) return;
  refuse("jitterMs", `an integer from 0 to ${JITTER_MS_MAX}`, jitterMs);
}

function refuse(field: string, expected: string, value: unknown): never {
  const got = (JSON.stringify(value) ?? String(value)).slice(0, 300);
  throw new CronosError("INVALID_ARGUMENT", `Schedule ${field} must be ${expected}: got ${got}`, {
    details: { field, value },
  });
}
