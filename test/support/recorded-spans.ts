/** An OpenTelemetry provider that records the spans of one test in memory. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { context, SpanStatusCode, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import {
  InMemorySpanExporter,
  SimpleSpanProcessor,
  TracerProvider,
} from "@opentelemetry/sdk-trace";
import type { ReadableSpan } from "@opentelemetry/sdk-trace";
import { runInSpan } from "../../src/ports/tracing.ts";
import { until } from "./until.ts";

/** The example trace context from the W3C Trace Context specification. */
export const exampleTraceContext = {
  traceId: "4bf92f3577b34da6a3ce929d0e0e4736",
  spanId: "00f067aa0ba902b7",
  traceparent: "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
  tracestate: "rojo=00f067aa0ba902b7,congo=t61rcWkgMzE",
} as const;

export class RecordedSpans {
  readonly #exporter = new InMemorySpanExporter();

  /** Installs the provider globally until the test ends. */
  constructor(t: TestContext) {
    const spanProcessors = [new SimpleSpanProcessor({ exporter: this.#exporter })];
    assert.ok(context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable()));
    assert.ok(trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors })));
    t.after(() => {
      trace.disable();
      context.disable();
    });
  }

  /** All finished spans, in the order in which they ended. */
  get all(): readonly ReadableSpan[] {
    return this.#exporter.getFinishedSpans();
  }

  /** Waits until `count` spans with this name have ended, and returns the last of them. */
  ended(name: string, count = 1): Promise<ReadableSpan> {
    return until(() => this.all.filter((span) => span.name === name)[count - 1]);
  }

  /** Runs `work` inside an application span and returns that span. */
  async around(name: string, work: () => unknown): Promise<ReadableSpan> {
    await runInSpan(name, {}, work);
    return this.all.findLast((span) => span.name === name) ?? assert.fail(`No span ${name}`);
  }

  children(parent: ReadableSpan): readonly ReadableSpan[] {
    const { spanId } = parent.spanContext();
    return this.all.filter((span) => span.parentSpanContext?.spanId === spanId);
  }

  /** Formats the names of a span and its descendants, as in "a(b(c), d)". */
  tree(root: ReadableSpan): string {
    const below = this.children(root).map((child) => this.tree(child));
    return below.length === 0 ? root.name : `${root.name}(${below.join(", ")})`;
  }

  /** The names, attributes, statuses and events of all spans, as JSON. */
  get text(): string {
    return JSON.stringify(
      this.all.map((span) => {
        return [span.name, span.attributes, span.status, span.events];
      }),
    );
  }
}

export function traceparentOf(span: ReadableSpan): string {
  const { traceId, spanId } = span.spanContext();
  return `00-${traceId}-${spanId}-01`;
}

/** Returns the `error.type` attribute of a span that has an error status. */
export function spanErrorType({ status, attributes }: ReadableSpan): unknown {
  return status.code === SpanStatusCode.ERROR ? attributes["error.type"] : undefined;
}
