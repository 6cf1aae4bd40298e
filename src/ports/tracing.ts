/**
 * The port for OpenTelemetry. Spans go to the provider that is registered in the process, either by
 * the application that embeds the database or by the server (server/tracing/). Without a provider,
 * isTracing() is false and requests call nothing else in this file.
 *
 * Spans contain the names of commands, routes, topics and collections, and error codes. They never
 * contain keys, ids or values, nor error messages, which may quote those.
 */
import { context, ROOT_CONTEXT, SpanStatusCode, trace } from "@opentelemetry/api";
import type { Context, Span, SpanOptions } from "@opentelemetry/api";
import { isError } from "../base/any-realm.ts";
import { isCronosError } from "../base/errors.ts";
import { productVersion } from "../base/product-version.ts";
import { monotonicTime, wallTime } from "./machine-time.ts";

/**
 * The global registry of the OpenTelemetry API. We read it directly, because the API has no
 * function that reports whether a provider is registered.
 */
const registry = Symbol.for("opentelemetry.js.api.1");
const globals = globalThis as { readonly [registry]?: { readonly trace?: unknown } };

/**
 * The wall clock has a resolution of 1 ms, so a drift above this limit means that it was adjusted.
 */
const DRIFT_MS_MAX = 2;
/** The wall-clock time minus the monotonic time. */
let lead = 0;

export function isTracing(): boolean {
  return globals[registry]?.trace !== undefined;
}

/**
 * Returns fractional Unix ms. The SDK starts spans at whole milliseconds, which could make a 0.3 ms
 * fsync appear outside of its request's span.
 */
export function spanTimestampNow(): number {
  const monotonic = monotonicTime();
  const wall = wallTime();
  if (Math.abs(monotonic + lead - wall) > DRIFT_MS_MAX) lead = wall - monotonic;
  return monotonic + lead;
}

export function startSpan(name: string, options: SpanOptions, parent: Context): Span {
  // Get the tracer each time, because a cached tracer would not notice a new provider.
  const tracer = trace.getTracer("cronosdb", productVersion);
  return tracer.startSpan(name, { startTime: spanTimestampNow(), ...options }, parent);
}

/** Ends a span, and marks it as failed if `errorType` is given. */
export function endSpan(span: Span, errorType?: string, time = spanTimestampNow()): void {
  if (errorType !== undefined) {
    span.setAttribute("error.type", errorType).setStatus({ code: SpanStatusCode.ERROR });
  }
  span.end(time);
}

export function errorTypeOf(error: unknown): string {
  if (isCronosError(error)) return error.code;
  return isError(error) ? error.name : "_OTHER";
}

/** Runs `work` in a new span, and ends the span when the work settles. */
export async function runInSpan<T>(
  name: string,
  { parent = context.active(), ...options }: SpanOptions & { readonly parent?: Context },
  work: (span: Span) => T,
): Promise<Awaited<T>> {
  const span = startSpan(name, options, parent);
  let errorType: string | undefined;
  try {
    return await context.with(trace.setSpan(parent, span), work, undefined, span);
  } catch (error) {
    errorType = errorTypeOf(error);
    throw error;
  } finally {
    endSpan(span, errorType);
  }
}

/** Returns the active span, if it is sampled and has not ended. */
export function activeRecordingSpan(): Span | undefined {
  const span = isTracing() ? trace.getActiveSpan() : undefined;
  return span?.isRecording() === true ? span : undefined;
}

/**
 * Wraps shared work so that it is not attributed to the trace of the request that happens to start
 * it.
 */
export function detachFromTrace<T>(run: () => T): () => T {
  return isTracing() ? () => context.with(ROOT_CONTEXT, run) : run;
}

/** Binds a listener to the current trace, regardless of the context from which it is called. */
export function bindToCurrentTrace<T>(listener: (value: T) => void): (value: T) => void {
  return isTracing() ? context.bind(context.active(), listener) : listener;
}
