/**
 * Installs OpenTelemetry's SDK as this process's tracer provider. Spans are queued and exported in
 * the background. When the queue is full they are dropped, so no request waits for a collector.
 */
import { context, diag, DiagLogLevel, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { setGlobalErrorHandler } from "@opentelemetry/core";
import { OTLPTraceExporter as GrpcExporter } from "@opentelemetry/exporter-trace-otlp-grpc";
import { OTLPTraceExporter as JsonExporter } from "@opentelemetry/exporter-trace-otlp-http";
import { OTLPTraceExporter as ProtobufExporter } from "@opentelemetry/exporter-trace-otlp-proto";
import {
  defaultResource,
  detectResources,
  envDetector,
  resourceFromAttributes,
} from "@opentelemetry/resources";
import {
  BatchSpanProcessor,
  ConsoleSpanExporter,
  ParentBasedSampler,
  SimpleSpanProcessor,
  TraceIdRatioBasedSampler,
  TracerProvider,
} from "@opentelemetry/sdk-trace";
import type { SpanProcessor } from "@opentelemetry/sdk-trace";
import { toCronosError } from "../../base/errors.ts";
import { productVersion } from "../../base/product-version.ts";
import type { WarningThrottle } from "../../engine/common/warning-throttle.ts";
import type { OtlpProtocol, TracingSettings } from "../config/tracing-settings.ts";

const exporters = {
  "http/protobuf": ProtobufExporter,
  "http/json": JsonExporter,
  grpc: GrpcExporter,
} as const satisfies Record<OtlpProtocol, unknown>;

export function startTracingSdk(
  { otlp, hasConsole, ratio, isParentBased, batches }: TracingSettings,
  { nodeId, warnings }: { readonly nodeId: string; readonly warnings: WarningThrottle },
): Pick<TracerProvider, "shutdown"> {
  logSdkErrors(warnings);
  const spanProcessors: SpanProcessor[] = [];
  if (otlp !== undefined) {
    // After failures, several exports are in flight. Allow enough to flush a full queue at
    // shutdown.
    const concurrencyLimit = Math.ceil(batches.maxQueueSize / batches.maxExportBatchSize) + 1;
    const exporter = new exporters[otlp]({ concurrencyLimit });
    spanProcessors.push(new BatchSpanProcessor({ ...batches, exporter }));
  }
  if (hasConsole) {
    spanProcessors.push(new SimpleSpanProcessor({ exporter: new ConsoleSpanExporter() }));
  }
  const own = resourceFromAttributes({
    "service.name": "cronosdb",
    "service.version": productVersion,
    "service.instance.id": nodeId,
  });
  const root = new TraceIdRatioBasedSampler(ratio);
  const provider = new TracerProvider({
    resource: defaultResource()
      .merge(own)
      .merge(detectResources({ detectors: [envDetector] })),
    sampler: isParentBased ? new ParentBasedSampler({ root }) : root,
    spanProcessors,
  });
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  trace.setGlobalTracerProvider(provider);
  return provider;
}

function logSdkErrors(warnings: WarningThrottle): void {
  const report = (message: string): void => warnings.warn("sdk", `Tracing: ${message}`);
  const logger = { error: report, warn: report, info: report, debug: report, verbose: report };
  diag.setLogger(logger, DiagLogLevel.WARN);
  setGlobalErrorHandler((error) => {
    warnings.warn("export", `Tracing: spans were not sent: ${toCronosError(error).message}`);
  });
}
