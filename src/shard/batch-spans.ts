/**
 * Adds the append and the sync of a log record to the traces of the requests that wait for the
 * record. One record serves many requests, so each request gets its own spans, which are created
 * when the outcome is known:
 *
 *   request      ├─────────────────────────────────────┤
 *   log append       ├─ the batch is open, or queued ─────────┤
 *   log sync                              ├─ write and fsync ─┤
 */
import { contextWithParentSpan } from "../ports/trace-context.ts";
import { endSpan, spanTimestampNow, startSpan } from "../ports/tracing.ts";

/**
 * The maximum number of "log append" trace spans under one request's span. Without a limit, a
 * streaming request that writes for days would keep adding spans.
 */
export const APPEND_SPANS_PER_PARENT_MAX = 100;

/**
 * The part of an OpenTelemetry span that is used here. It is declared locally because the package's
 * type declarations include this file, and users may not have OpenTelemetry's types installed.
 */
export interface RequestTraceSpan {
  spanContext(): { readonly traceId: string; readonly spanId: string; readonly traceFlags: number };
}

const appendsShown = new WeakMap<RequestTraceSpan, number>();

export class BatchTraceSpans {
  /** The time at which each request's trace span started waiting for the log record. */
  readonly #waiting = new Map<RequestTraceSpan, number>();
  #sync: { readonly start: number; readonly end: number } | undefined;

  add(span: RequestTraceSpan): void {
    const shown = appendsShown.get(span) ?? 0;
    if (shown >= APPEND_SPANS_PER_PARENT_MAX || this.#waiting.has(span)) return;
    appendsShown.set(span, shown + 1);
    this.#waiting.set(span, spanTimestampNow());
  }

  /**
   * Records the start and end time of the log sync (write and fsync) that has just put the record
   * on disk.
   */
  synced(durationMs: number): void {
    const end = spanTimestampNow();
    this.#sync ??= { start: end - durationMs, end };
  }

  /**
   * Emits the trace spans once the record is durable or lost. `errorType` is set if it was lost.
   */
  end(attributes: Readonly<Record<string, number | undefined>>, errorType?: string): void {
    const sync = this.#sync;
    const now = spanTimestampNow();
    for (const [waiting, startTime] of this.#waiting) {
      const append = startSpan("log append", { startTime, attributes }, childContextOf(waiting));
      if (sync !== undefined) {
        // Start the sync's trace span no earlier than the request's wait. A request that only read
        // the record's rows may have started waiting during the sync.
        const options = { startTime: Math.min(Math.max(sync.start, startTime), sync.end) };
        endSpan(startSpan("log sync", options, childContextOf(append)), undefined, sync.end);
      }
      endSpan(append, errorType, now);
    }
  }
}

function childContextOf(parent: RequestTraceSpan) {
  return contextWithParentSpan(parent.spanContext());
}
