/**
 * Defines how often and when a failed event is retried. An event's own policy is stored as JSON in
 * a tag, so that it can be published over every protocol, and also applies when the worker crashes.
 */
import { must } from "../../../base/assert.ts";
import type { CronosError } from "../../../base/errors.ts";
import { invalidArgumentError, describeValidNames } from "../../../base/invalid-argument.ts";
import type { Random } from "../../../ports/random.ts";
import { readEventTag } from "./read-event-tag.ts";

export const RETRY_TAG = "cronos.retry";
const retryTagBytes = Buffer.from(RETRY_TAG);

const ATTEMPTS_MAX = 1_000_000;
const DELAY_MS_MAX = 2 ** 40;
const DELAYS_MAX = 100;
const MAX_BACKOFF_MS_DEFAULT = 3_600_000;

/** When and how often failed work is retried. */
export interface Retry {
  /** The number of attempts, including the first. Default: the topic's maxAttempts, 6. */
  readonly attempts?: number;
  /**
   * The delay after the first failure, which doubles with each further one. Or a list of delays,
   * whose last one repeats. Default: the topic's retryBackoffMs, 1000.
   */
  readonly backoffMs?: number | readonly number[];
  /** The longest delay. Default: one hour, or the longest backoffMs if that is more. */
  readonly maxBackoffMs?: number;
  /** 0 to 1: each delay is shortened at random by up to this fraction. Default 0. */
  readonly jitter?: number;
}

function isInteger(value: unknown, min: number, max: number): boolean {
  return Number.isInteger(value) && Number(value) >= min && Number(value) <= max;
}

const isDelay = (value: unknown): boolean => isInteger(value, 0, DELAY_MS_MAX);

function isBackoff(value: unknown): boolean {
  if (!Array.isArray(value)) return isDelay(value);
  return isInteger(value.length, 1, DELAYS_MAX) && Array.from(value).every(isDelay);
}

const rules = new Map<string, readonly [string, (value: unknown) => boolean]>([
  ["attempts", [`an integer from 1 to ${ATTEMPTS_MAX}`, (n) => isInteger(n, 1, ATTEMPTS_MAX)]],
  ["backoffMs", [`an integer, 0 or more, or a list of 1 to ${DELAYS_MAX} of them`, isBackoff]],
  ["maxBackoffMs", ["an integer, 0 or more", isDelay]],
  ["jitter", ["a number from 0 to 1", (n) => typeof n === "number" && n >= 0 && n <= 1]],
]);

/** Returns an error if the value is not a valid retry policy, and undefined otherwise. */
export function findRetryPolicyError(policy: unknown, field: string): CronosError | undefined {
  if (typeof policy !== "object" || policy === null || Array.isArray(policy)) {
    return invalidArgumentError(field, policy, `an object with ${[...rules.keys()].join(", ")}`);
  }
  for (const [name, value] of Object.entries(policy)) {
    const [expected, accepts] = rules.get(name) ?? [describeValidNames(name, [...rules.keys()])];
    if (value === undefined || accepts?.(value) === true) continue;
    return invalidArgumentError(`${field}.${name}`, value, expected);
  }
  return undefined;
}

/** The last parsed policy, cached because most events of a topic have the same policy. */
let last: { readonly text: string; readonly policy: Retry | undefined } | undefined;

/**
 * Parses a retry policy. Returns undefined if it is invalid, since earlier CronosDB versions
 * accepted any tag value.
 */
export function parseRetryPolicy(text: string | undefined): Retry | undefined {
  if (text === undefined) return undefined;
  if (last?.text === text) return last.policy;
  try {
    const policy: unknown = JSON.parse(text);
    last = {
      text,
      policy: findRetryPolicyError(policy, RETRY_TAG) ? undefined : (policy as Retry),
    };
  } catch {
    last = { text, policy: undefined };
  }
  return last.policy;
}

/** Returns the retry policy of an encoded event, if it has one. */
export function retryPolicyOfEvent(event: Uint8Array): Retry | undefined {
  return parseRetryPolicy(readEventTag(event, retryTagBytes));
}

/** Returns the delay before the next attempt, after the given number of failures. */
export function computeBackoffMs(
  policy: Retry,
  failure: { readonly failures: number; readonly defaultMs: number },
  random: Pick<Random, "next">,
): number {
  const { backoffMs = failure.defaultMs, jitter = 0 } = policy;
  const { failures } = failure;
  const delayMs =
    typeof backoffMs === "number"
      ? backoffMs * 2 ** Math.min(failures - 1, 40)
      : must(backoffMs[Math.min(failures, backoffMs.length) - 1]);
  const given = [policy.backoffMs ?? []].flat();
  const { maxBackoffMs = Math.max(MAX_BACKOFF_MS_DEFAULT, ...given) } = policy;
  const share = jitter === 0 ? 1 : 1 - jitter * random.next();
  return Math.round(Math.min(delayMs, maxBackoffMs) * share);
}
