/**
 * The door to OpenTelemetry. Spans go to the provider that is registered in the process: that of
 * the application around an embedded database, or the server's (server/tracing/). Without one
 * isTracing() is false, and nothing else here is called on the way of a request.
 *
 * Spans have names of commands, routes, topics and collections, and codes of errors. They have no
 * keys, ids, values or texts of errors, which quote them.
 */
import { context, ROOT_CONTEXT, SpanStatusCode, trace } from "@opentelemetry/api";
import type { Context, Span, SpanOptions } from "@opentelemetry/api";
import { isError } from "../base/any-realm.ts";
import { isCronosError } from "../base/errors.ts";
import { productVersion } from "../base/product-version.ts";
import { monotonicTime, wallTime } from "./machine-time.ts";

/** Where all copies of the API meet. It has no function that tells whether there is a provider. */
const registry = Symbol.for("opentelemetry.js.api.1");
const globals = globalThis as { readonly [registry]?: { readonly trace?: unknown } };

/** The wall clock has whole ms; a greater difference means that it was set. */
const DRIFT_MS_MAX = 2;
/** Wall clock less monotonic time. */
let lead = 0;

export function isTracing(): boolean {
  return globals[registry]?.trace !== undefined;
}

/**
 * Unix ms with fractions. The SDK begins spans at whole ms, which would put a sync of 0.3 ms
 * outside of its request.
 */
export function spanTime(): number {
  const monotonic = monotonicTime();
  const wall = wallTime();
  if (Math.abs(monotonic + lead - wall) > DRIFT_MS_MAX) lead = wall - monotonic;
  return monotonic + lead;
}

export function startSpan(name: string, options: SpanOptions, parent: Context): Span {
  // Asked for each time: a tracer that is kept would not notice another provider.
  const tracer = trace.getTracer("cronosdb", productVersion);
  return tracer.startSpan(name, { startTime: spanTime(), ...options }, parent);
}

/** With `errorType` it has failed. */
export function endSpan(span: Span, errorType?: string, time = spanTime()): void {
  if (errorType !== undefined) {
    span.setAttribute("error.type", errorType).setStatus({ code: SpanStatusCode.ERROR });
  }
  span.end(time);
}

export function errorTypeOf(error: unknown): string {
  if (isCronosError(error)) return error.code;
  return isError(error) ? error.name : "_OTHER";
}

/** Runs `work` in a new span, which ends with it. */
export async function inSpan<T>(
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

/** The active span, if it is sampled and has not ended. */
export function recordingSpan(): Span | undefined {
  const span = isTracing() ? trace.getActiveSpan() : undefined;
  return span?.isRecording() === true ? span : undefined;
}

/** For work that serves many: it must not count as part of the request that happens to begin it. */
export function untraced<T>(run: () => T): () => T {
  return isTracing() ? () => context.with(ROOT_CONTEXT, run) : run;
}

/** For a listener that belongs to the present request, whoever calls it. */
export function inThisTrace<T>(listener: (value: T) => void): (value: T) => void {
  return isTracing() ? context.bind(context.active(), listener) : listener;
}
