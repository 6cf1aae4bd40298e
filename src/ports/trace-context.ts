/**
 * Reads and writes W3C Trace Context in HTTP headers, gRPC metadata and event metadata:
 *
 *   traceparent   version - trace id - span id - flags     2, 32, 16 and 2 hexadecimal digits
 *   tracestate    vendor=value,…
 *
 * The application's propagator is not used, because every consumer must understand a stored
 * context, and it must not contain baggage.
 */
import {
  context,
  createContextKey,
  createTraceState,
  isSpanContextValid,
  ROOT_CONTEXT,
  SpanKind,
  trace,
} from "@opentelemetry/api";
import type { Context, Span, SpanContext, SpanOptions } from "@opentelemetry/api";
import { isTracing, startSpan } from "./tracing.ts";

export interface TraceFields {
  readonly traceparent: string;
  readonly tracestate?: string;
}

/** Headers or metadata that may contain trace context fields. */
export interface TraceCarrier {
  readonly traceparent?: unknown;
  readonly tracestate?: unknown;
}

/** Matches a traceparent. Later versions of the standard may append more fields. */
const traceparentForm = /^(?!ff)([\da-f]{2})-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})(-.*)?$/;
/** Matches a tracestate that is safe to send as a header. An application may have set any text. */
const tracestateForm = /^[ -~]{1,512}$/;

/**
 * A context key that is set while serving a request. Its value is whether the client sent a trace
 * context.
 */
const isCallerTracing = createContextKey("cronosdb.caller");

export function isTraceField(name: string): boolean {
  return name === "traceparent" || name === "tracestate";
}

/** Parses the trace context. Returns undefined if it is missing or invalid. */
export function parseTraceContext({
  traceparent,
  tracestate,
}: TraceCarrier): SpanContext | undefined {
  const found = typeof traceparent === "string" ? traceparentForm.exec(traceparent) : null;
  if (found === null) return undefined;
  const [, version, traceId = "", spanId = "", flags = "", more] = found;
  const read = { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true };
  if ((version === "00" && more !== undefined) || !isSpanContextValid(read)) return undefined;
  if (typeof tracestate !== "string") return read;
  return { ...read, traceState: createTraceState(tracestate) };
}

export function formatTraceFields({
  traceId,
  spanId,
  traceFlags,
  traceState,
}: SpanContext): TraceFields {
  const traceparent = `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, "0")}`;
  const tracestate = traceState?.serialize() ?? "";
  return tracestateForm.test(tracestate) ? { traceparent, tracestate } : { traceparent };
}

/**
 * Returns the fields that propagate the active span, whether or not it is sampled. Returns
 * undefined while serving a client that does not trace, so that its events are stored unchanged.
 */
export function activeTraceFields(): TraceFields | undefined {
  if (!isTracing()) return undefined;
  const active = context.active();
  const found = trace.getSpanContext(active);
  if (found === undefined || active.getValue(isCallerTracing) === false) return undefined;
  return isSpanContextValid(found) ? formatTraceFields(found) : undefined;
}

/**
 * Returns a context that has only this parent span and inherits nothing from the active context.
 */
export function contextWithParentSpan(parent: SpanContext | undefined): Context {
  return parent === undefined ? ROOT_CONTEXT : trace.setSpanContext(ROOT_CONTEXT, parent);
}

export interface RequestSpan {
  readonly span: Span;
  /** Runs `run` with the request's span as the active span. */
  within<T>(run: () => T): T;
}

/** Starts the tracing span of a request. `startTime` must come from spanTimestampNow(). */
export function startRequestSpan(
  name: string,
  options: Pick<SpanOptions, "attributes" | "startTime">,
  sent: TraceCarrier = {},
): RequestSpan {
  const caller = parseTraceContext(sent);
  const parent = contextWithParentSpan(caller);
  const span = startSpan(name, { kind: SpanKind.SERVER, ...options }, parent);
  const inside = trace.setSpan(parent, span).setValue(isCallerTracing, caller !== undefined);
  return { span, within: (run) => context.with(inside, run) };
}

/** Returns whether the caller is running inside a traced server request. */
export function isInTracedServerRequest(): boolean {
  return context.active().getValue(isCallerTracing) !== undefined;
}
