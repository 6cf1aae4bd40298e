/**
 * Defines and validates a group's concurrency and rate limits. See GroupLimits in
 * engine/events/events-api.ts.
 */
import { CronosError } from "../../../base/errors.ts";

export interface RateLimit {
  readonly events: number;
  readonly perMs: number;
}

export interface ConcurrencyAndRateLimits {
  readonly concurrency?: number;
  readonly rate?: RateLimit;
}

export interface GroupLimits extends ConcurrencyAndRateLimits {
  readonly perKey?: PerKeyDeliveryLimits;
}

export interface PerKeyDeliveryLimits extends ConcurrencyAndRateLimits {
  readonly tag: string;
  readonly ordered?: boolean;
  readonly onDead?: "block" | "continue";
}

/**
 * Returns the name of the tag that holds an event's ordering key, if a dead letter blocks later
 * events with the same key. Otherwise returns undefined.
 */
export function keyTagIfDeadLettersBlock({ perKey }: GroupLimits): string | undefined {
  return perKey?.ordered === true && perKey.onDead !== "continue" ? perKey.tag : undefined;
}

/** Returns the limits of each key, including the concurrency of 1 that `ordered` implies. */
export function effectivePerKeyLimits({ perKey }: GroupLimits): ConcurrencyAndRateLimits {
  return perKey?.ordered === true ? { ...perKey, concurrency: 1 } : (perKey ?? {});
}

const EVENTS_MAX = 1_000_000_000;
/** The longest period of a rate limit: 366 days. */
const PER_MS_MAX = 366 * 24 * 3_600_000;
const TAG_CHARACTERS_MAX = 255;

/**
 * Throws INVALID_ARGUMENT if the limits are invalid. It also checks types, for JavaScript callers.
 */
export function checkGroupLimits(limits: unknown): asserts limits is GroupLimits {
  const { perKey, ...whole } = fieldsOf("limits", limits, ["concurrency", "rate", "perKey"]);
  checkPart("limits", whole);
  if (perKey === undefined) return;
  const known = ["tag", "concurrency", "rate", "ordered", "onDead"];
  const { tag, ordered, onDead, ...each } = fieldsOf("perKey", perKey, known);
  if (typeof tag !== "string" || tag.length < 1 || tag.length > TAG_CHARACTERS_MAX) {
    refuse("perKey.tag", `the name of a meta tag, 1 to ${TAG_CHARACTERS_MAX} characters`, tag);
  }
  checkPart("perKey", each);
  checkOrder({ ordered, onDead, ...each });
  if (ordered !== true && Object.values(each).every((value) => value === undefined)) {
    refuse("perKey", "a concurrency or a rate in addition to its tag, or ordered", perKey);
  }
}

function checkOrder({ ordered = false, onDead, concurrency = 1 }: Record<string, unknown>): void {
  if (typeof ordered !== "boolean") refuse("perKey.ordered", "true or false", ordered);
  if (ordered && concurrency !== 1) {
    refuse("perKey.concurrency", "1 or absent if perKey.ordered is set", concurrency);
  }
  if (onDead === undefined) return;
  if (!ordered) refuse("perKey.onDead", "absent unless perKey.ordered is set", onDead);
  if (onDead !== "block" && onDead !== "continue") {
    refuse("perKey.onDead", '"block" or "continue"', onDead);
  }
}

function checkPart(name: string, { concurrency, rate }: Record<string, unknown>): void {
  if (concurrency !== undefined) checkInteger(`${name}.concurrency`, concurrency, EVENTS_MAX);
  if (rate === undefined) return;
  const { events, perMs } = fieldsOf(`${name}.rate`, rate, ["events", "perMs"]);
  checkInteger(`${name}.rate.events`, events, EVENTS_MAX);
  checkInteger(`${name}.rate.perMs`, perMs, PER_MS_MAX);
}

function fieldsOf(name: string, value: unknown, known: readonly string[]): Record<string, unknown> {
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    refuse(name, `an object with ${known.join(", ")}`, value);
  }
  const stranger = Object.keys(value).find((key) => !known.includes(key));
  if (stranger !== undefined) refuse(name, `no other fields than ${known.join(", ")}`, value);
  return { ...value };
}

function checkInteger(name: string, value: unknown, max: number): void {
  if (Number.isInteger(value) && Number(value) >= 1 && Number(value) <= max) return;
  refuse(name, `an integer from 1 to ${max}`, value);
}

function refuse(name: string, expected: string, value: unknown): never {
  const got = JSON.stringify(value) ?? typeof value;
  throw new CronosError("INVALID_ARGUMENT", `Group ${name} must be ${expected}: got ${got}`);
}
