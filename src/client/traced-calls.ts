/**
 * Creates client spans and propagates the trace context. The application's own gRPC instrumentation
 * cannot do that, because this package bundles its copy of the library.
 */
import { SpanKind, trace } from "@opentelemetry/api";
import type { Metadata } from "@grpc/grpc-js";
import { activeTraceFields } from "../ports/trace-context.ts";
import { runInSpan, isTracing } from "../ports/tracing.ts";
import { fullServiceName } from "../protocols/grpc/messages/proto-file.ts";
import type { ServiceName } from "../protocols/grpc/messages/proto-file.ts";
import { rpcSpanAttributes } from "../protocols/grpc/messages/rpc-span-attributes.ts";

export interface TracedRpc {
  readonly service: ServiceName;
  readonly name: string;
}

/**
 * Runs a call in a client span if a trace is active. The client's background calls are not traced.
 */
export function runInClientSpan<T>(rpc: TracedRpc, call: () => Promise<T>): Promise<T> {
  if (!isTracing() || trace.getActiveSpan() === undefined) return call();
  const name = `${fullServiceName(rpc.service)}/${rpc.name}`;
  return runInSpan(name, { kind: SpanKind.CLIENT, attributes: rpcSpanAttributes(name) }, call);
}

/** Returns the metadata plus the context of the active span, if there is one. */
export function withTraceContext(metadata: Metadata): Metadata {
  const fields = activeTraceFields();
  if (fields === undefined) return metadata;
  const traced = metadata.clone();
  for (const [name, value] of Object.entries(fields)) traced.set(name, value);
  return traced;
}
