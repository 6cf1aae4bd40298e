/**
 * A recurring schedule: its fields, their limits, and the events of its occurrences.
 *
 * An occurrence becomes an ordinary event with the id `<name>@<instant>`, so that one that is
 * published again after a crash is a duplicate like any other. Its schedule time is the instant
 * plus a jitter computed from the id: the same occurrence is always due at the same time.
 */
import { isBytes } from "../../../base/any-realm.ts";
import { CronosError } from "../../../base/errors.ts";
import { keyU48Max } from "../../../base/key.ts";
import { mixBits } from "../../../base/mix-bits.ts";
import { textOfNumber } from "../../../base/number-text.ts";
import { checkWellFormed } from "../../../base/well-formed.ts";
import { checkCronRule } from "./cron.ts";
import {
  META_BYTES_MAX,
  PAYLOAD_BYTES_MAX,
  PRIORITY_MAX,
  TOPIC_CHARACTERS_MAX,
} from "../messages/event-error.ts";

/**
 * What happens to instants that passed while the database was not running; see dueOccurrences().
 */
export type MissedPolicy = "skip" | "fire-once" | "fire-all";

/** Whether an occurrence is published while the event of the last one is unfinished. */
export type OverlapPolicy = "allow" | "skip";

/** See engine/events/events-api.ts ScheduleInput. */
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
  /** Absent: "allow". */
  readonly overlap?: OverlapPolicy;
  /** Absent: 0. */
  readonly priority?: number;
  readonly paused: boolean;
}

/** A schedule as others see it; see engine/events/events-api.ts Schedule. */
export interface Schedule extends ScheduleDefinition {
  /** The next occurrence; absent when there are no more, and while paused. */
  readonly nextAt?: number;
  /** Occurrences published so far. */
  readonly runs: number;
}

/** The progress of a schedule; schedule-progress.ts explains the fields. */
export interface ScheduleProgress {
  readonly nextAt?: number | undefined;
  readonly runs: number;
  /**
   * Every occurrence from this one on, before nextAt, was published. Rows of early versions have
   * none.
   */
  readonly ranFrom?: number | undefined;
  /** The occurrences published before the clock was set back, and the latest time known then. */
  readonly ahead?:
    | { readonly ranFrom: number; readonly until: number; readonly at: number }
    | undefined;
  /** Id of the last event, if overlapping occurrences are skipped. */
  readonly lastRun?: string;
  /** Version of the time zone database that nextAt was computed with. */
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

/** The outcome of publishing occurrences; a PublishOutcome is one. */
export interface OccurrencesOutcome {
  /** Those whose id was new. */
  readonly published: number;
  /** Of each occurrence. */
  readonly partition: ArrayLike<number>;
  readonly offset: ArrayLike<number>;
}

/** Longest name: with the instant after it, it is an event's id. */
export const NAME_CHARACTERS_MAX = 100;
/** Longest jitter: a day. */
export const JITTER_MS_MAX = 86_400_000;
/** What the id and the framing of an event need at most beside topic and meta. */
const idBytesMax = 1024;
/** Upper bound of the framing of a meta entry, in bytes. */
const metaEntryBytes = 16;

const missedPolicies: readonly MissedPolicy[] = ["skip", "fire-once", "fire-all"];
const overlapPolicies: readonly OverlapPolicy[] = ["allow", "skip"];

/** The definition of `input`; throws INVALID_ARGUMENT naming the first field that is wrong. */
export function scheduleDefinition(input: ScheduleInput): ScheduleDefinition {
  checkText("topic", input.topic, TOPIC_CHARACTERS_MAX);
  checkText("name", input.name, NAME_CHARACTERS_MAX);
  const { topic, name, cron, timeZone = "UTC", meta = {}, missed = "fire-once" } = input;
  const { startAt, endAt, jitterMs = 0, overlap = "allow", priority = 0 } = input;
  checkCronRule({ cron, timeZone, startAt, endAt });
  checkJitter(jitterMs);
  if (!missedPolicies.includes(missed)) refuse("missed", missedPolicies.join(", "), missed);
  if (!overlapPolicies.includes(overlap)) refuse("overlap", overlapPolicies.join(", "), overlap);
  if (!Number.isInteger(priority) || Math.abs(priority) > PRIORITY_MAX) {
    refuse("priority", `an integer from -${PRIORITY_MAX} to ${PRIORITY_MAX}`, priority);
  }
  const payload = payloadBytes(textOfNumber(input.payload));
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

/** The event of the occurrence at `instant`. */
export function occurrenceEvent(schedule: ScheduleDefinition, instant: number): OccurrenceEvent {
  const { topic, name, payload, meta, jitterMs, priority = 0 } = schedule;
  const id = `${name}@${instant}`;
  const at = Math.min(instant + (jitterMs === 0 ? 0 : spread(id) % (jitterMs + 1)), keyU48Max);
  return { topic, id, at, payload, meta, priority };
}

/**
 * The event that runSchedule() publishes at `now`. Its id is that of no instant; `number`
 * distinguishes events of the same millisecond.
 */
export function extraOccurrenceEvent(
  { topic, name, payload, meta, priority = 0 }: ScheduleDefinition,
  { now, number }: { readonly now: number; readonly number: number },
): OccurrenceEvent {
  return { topic, id: `${name}@${now}-${number}`, at: now, payload, meta, priority };
}

/** 32 well-mixed bits of a text (FNV-1a over UTF-16 units, then murmur3's finish). */
function spread(text: string): number {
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
  checkWellFormed("Schedule payload", payload);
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
    const value = textOfNumber(given);
    if (typeof value !== "string") refuse(`meta.${key}`, "a string", value);
    for (const text of [key, value]) checkWellFormed("Schedule meta", text);
    bytes += Buffer.byteLength(key) + Buffer.byteLength(value) + metaEntryBytes;
    tags[key] = value;
  }
  if (bytes > META_BYTES_MAX) refuse("meta", `at most ${META_BYTES_MAX} bytes`, `${bytes} bytes`);
  return tags;
}

function checkText(field: string, value: unknown, charactersMax: number): void {
  checkWellFormed(`Schedule ${field}`, value);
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
