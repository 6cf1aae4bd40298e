/**
 * W3C Trace Context, as it is in headers, in gRPC's metadata and in the meta of events:
 *
 *   traceparent   version - trace id - span id - flags     2, 32, 16 and 2 hexadecimal digits
 *   tracestate    vendor=value,…
 *
 * The application's propagator is not used: what is stored must be understood by every consumer,
 * and must not hold baggage.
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

/** What may have them. */
export interface Carrier {
  readonly traceparent?: unknown;
  readonly tracestate?: unknown;
}

/** Later versions may add fields. */
const traceparentForm = /^(?!ff)([\da-f]{2})-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})(-.*)?$/;
/** What a header can hold: an application may have set anything. */
const tracestateForm = /^[ -~]{1,512}$/;

/** Set while a server works on a request: whether its client has sent a context. */
const isCallerTracing = createContextKey("cronosdb.caller");

export function isTraceField(name: string): boolean {
  return name === "traceparent" || name === "tracestate";
}

/** Undefined when there is none, or none that is valid. */
export function readTrace({ traceparent, tracestate }: Carrier): SpanContext | undefined {
  const found = typeof traceparent === "string" ? traceparentForm.exec(traceparent) : null;
  if (found === null) return undefined;
  const [, version, traceId = "", spanId = "", flags = "", more] = found;
  const read = { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true };
  if ((version === "00" && more !== undefined) || !isSpanContextValid(read)) return undefined;
  if (typeof tracestate !== "string") return read;
  return { ...read, traceState: createTraceState(tracestate) };
}

export function traceFields({ traceId, spanId, traceFlags, traceState }: SpanContext): TraceFields {
  const traceparent = `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, "0")}`;
  const tracestate = traceState?.serialize() ?? "";
  return tracestateForm.test(tracestate) ? { traceparent, tracestate } : { traceparent };
}

/**
 * What is passed on of the active span, sampled or not. Nothing of a request whose client does not
 * trace: its events stay as it sent them.
 */
export function activeTrace(): TraceFields | undefined {
  if (!isTracing()) return undefined;
  const active = context.active();
  const found = trace.getSpanContext(active);
  if (found === undefined || active.getValue(isCallerTracing) === false) return undefined;
  return isSpanContextValid(found) ? traceFields(found) : undefined;
}

/** A context with this parent, and nothing of the active one. */
export function continuing(parent: SpanContext | undefined): Context {
  return parent === undefined ? ROOT_CONTEXT : trace.setSpanContext(ROOT_CONTEXT, parent);
}

export interface ServedRequest {
  readonly span: Span;
  /** Runs a part of the work on it. */
  within<T>(run: () => T): T;
}

/** Starts the span of a request; `startTime` is a spanTime(). */
export function startRequest(
  name: string,
  options: Pick<SpanOptions, "attributes" | "startTime">,
  sent: Carrier = {},
): ServedRequest {
  const caller = readTrace(sent);
  const parent = continuing(caller);
  const span = startSpan(name, { kind: SpanKind.SERVER, ...options }, parent);
  const inside = trace.setSpan(parent, span).setValue(isCallerTracing, caller !== undefined);
  return { span, within: (run) => context.with(inside, run) };
}

/** Whether this is the work of a server on a request. */
export function isServing(): boolean {
  return context.active().getValue(isCallerTracing) !== undefined;
}
