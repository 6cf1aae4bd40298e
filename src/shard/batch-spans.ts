/**
 * What a record shows in the traces of those who wait for it. One record serves many requests, so
 * each of them gets spans of its own, made when the outcome is known:
 *
 *   request      ├─────────────────────────────────────┤
 *   log append       ├─ the batch is open, or queued ─────────┤
 *   log sync                              ├─ write and fsync ─┤
 */
import { continuing } from "../ports/trace-context.ts";
import { endSpan, spanTime, startSpan } from "../ports/tracing.ts";

/** Records that are shown below one span: a stream may write for days. */
export const APPENDS_SHOWN_MAX = 100;

/** A span. The package's declarations reach this file, and its users need not have the API's. */
export interface WaitingSpan {
  spanContext(): { readonly traceId: string; readonly spanId: string; readonly traceFlags: number };
}

const appendsShown = new WeakMap<WaitingSpan, number>();

export class BatchSpans {
  /** Since when each of them waits. */
  readonly #waiting = new Map<WaitingSpan, number>();
  #sync: { readonly start: number; readonly end: number } | undefined;

  add(span: WaitingSpan): void {
    const shown = appendsShown.get(span) ?? 0;
    if (shown >= APPENDS_SHOWN_MAX || this.#waiting.has(span)) return;
    appendsShown.set(span, shown + 1);
    this.#waiting.set(span, spanTime());
  }

  /** A sync that covers the record has just ended. */
  synced(durationMs: number): void {
    const end = spanTime();
    this.#sync ??= { start: end - durationMs, end };
  }

  /** The record is durable, or with `errorType` lost. */
  end(attributes: Readonly<Record<string, number | undefined>>, errorType?: string): void {
    const sync = this.#sync;
    const now = spanTime();
    for (const [waiting, startTime] of this.#waiting) {
      const append = startSpan("log append", { startTime, attributes }, below(waiting));
      if (sync !== undefined) {
        // Who only read the record's rows may have come during the sync.
        const options = { startTime: Math.min(Math.max(sync.start, startTime), sync.end) };
        endSpan(startSpan("log sync", options, below(append)), undefined, sync.end);
      }
      endSpan(append, errorType, now);
    }
  }
}

function below(parent: WaitingSpan) {
  return continuing(parent.spanContext());
}
