/**
 * Formats any value that an application has thrown. These functions never throw, even for an object
 * without a prototype, a revoked proxy, or an error whose getters throw.
 */
import { isError } from "./any-realm.ts";
import { truncateValue } from "./truncate-value.ts";
import { tryOrUndefined } from "./or-undefined.ts";

const CAUSES_MAX = 4;
const PART_CHARACTERS_MAX = 4096;
/**
 * The limit on each message in formatTruncatedStack(), so that it cannot crowd out the frames and
 * causes.
 */
const MESSAGE_CHARACTERS_MAX = 500;
const FRAMES_CHARACTERS_MAX = 2500;

/**
 * Summarizes an error and its causes, as in "TypeError: fetch failed, caused by Error: connect
 * ECONNREFUSED 127.0.0.1:80".
 */
export function formatErrorSummary(thrown: unknown): string {
  return withCauses(thrown).map(summaryOf).join(", caused by ");
}

/** Returns the full stack traces of an error and its causes, for logging. */
export function formatErrorTrace(thrown: unknown): string {
  const traces = withCauses(thrown).map((each) => stackOf(each) ?? summaryOf(each));
  return traces.join("\nCaused by ");
}

/**
 * Returns truncated stack traces of an error and its causes for storage, or undefined if the thrown
 * value has no stack.
 */
export function formatTruncatedStack(thrown: unknown): string | undefined {
  if (stackOf(thrown) === undefined) return undefined;
  const traces = withCauses(thrown).map((each) => shortened(stackOf(each) ?? summaryOf(each)));
  return traces.join("\nCaused by ").toWellFormed();
}

function stackOf(value: unknown): string | undefined {
  const stack = tryOrUndefined(() => (isError(value) ? value.stack : undefined));
  return typeof stack === "string" ? stack : undefined;
}

function shortened(stack: string): string {
  const framesAt = stack.indexOf("\n    at ");
  if (framesAt < 0) return cut(stack, FRAMES_CHARACTERS_MAX);
  const message = cut(stack.slice(0, framesAt), MESSAGE_CHARACTERS_MAX);
  return message + cut(stack.slice(framesAt), FRAMES_CHARACTERS_MAX);
}

function cut(text: string, charactersMax: number): string {
  return text.length > charactersMax ? `${text.slice(0, charactersMax)}…` : text;
}

function withCauses(thrown: unknown): unknown[] {
  const chain = [thrown];
  while (chain.length <= CAUSES_MAX) {
    const cause = tryOrUndefined(() => causeOf(chain.at(-1)));
    if (cause === undefined || chain.includes(cause)) break;
    chain.push(cause);
  }
  return chain;
}

function causeOf(error: unknown): unknown {
  if (!isError(error)) return undefined;
  // Fall back to the first error of an AggregateError. Node throws one without a message when it
  // cannot connect to any address of a host.
  const others: unknown = Reflect.get(error, "errors");
  return error.cause ?? (Array.isArray(others) ? others[0] : undefined);
}

function summaryOf(value: unknown): string {
  const text = tryOrUndefined(() => {
    if (isError(value)) return `${value.name}: ${value.message}`;
    const own = tryOrUndefined(() => String(value));
    if (own !== undefined && own !== "[object Object]") return own;
    return JSON.stringify(truncateValue(value, PART_CHARACTERS_MAX), (_, part: unknown) => {
      return typeof part === "bigint" ? String(part) : part;
    });
  });
  return (text ?? "(a value that cannot be shown)").slice(0, PART_CHARACTERS_MAX).toWellFormed();
}
