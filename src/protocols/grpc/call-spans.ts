/**
 * Creates a server span for each call or stream, following OpenTelemetry's conventions for gRPC.
 */
import { ServerInterceptingCall, status } from "@grpc/grpc-js";
import type { Metadata, ServerInterceptor } from "@grpc/grpc-js";
import type { Attributes } from "@opentelemetry/api";
import { startRequestSpan } from "../../ports/trace-context.ts";
import type { RequestSpan } from "../../ports/trace-context.ts";
import { endSpan } from "../../ports/tracing.ts";
import { rpcSpanAttributes, rpcStatusAttribute } from "./messages/rpc-span-attributes.ts";

/**
 * The statuses that mark a span as failed: the conventions' server errors, plus RESOURCE_EXHAUSTED
 * for a full disk. Other statuses are the client's fault.
 */
const faults: ReadonlySet<status> = new Set([
  status.UNKNOWN,
  status.DEADLINE_EXCEEDED,
  status.UNIMPLEMENTED,
  status.INTERNAL,
  status.UNAVAILABLE,
  status.DATA_LOSS,
  status.RESOURCE_EXHAUSTED,
]);

/**
 * Traces calls. This must be the first interceptor, to see the statuses that other interceptors
 * send.
 */
export const callTracingInterceptor: ServerInterceptor = ({ path }, call) =>
  new TracedCall(path, call);

class TracedCall extends ServerInterceptingCall {
  readonly #path: string;
  /** The traced request. It is set from the arrival of the metadata until the call ends. */
  #request: RequestSpan | undefined;

  constructor(path: string, call: Parameters<ServerInterceptor>[1]) {
    super(call);
    this.#path = path;
  }

  override start(next: Parameters<ServerInterceptingCall["start"]>[0]): void {
    super.start({
      onReceiveMetadata: (metadata) => {
        this.#begin(metadata);
        this.#within(() => next.onReceiveMetadata(metadata));
      },
      onReceiveMessage: (message: unknown) => this.#within(() => next.onReceiveMessage(message)),
      onReceiveHalfClose: () => this.#within(() => next.onReceiveHalfClose()),
      onCancel: () => {
        this.#end(status.CANCELLED);
        next.onCancel();
      },
    });
  }

  override sendStatus(sent: Parameters<ServerInterceptingCall["sendStatus"]>[0]): void {
    this.#end(sent.code ?? status.OK);
    super.sendStatus(sent);
  }

  #begin(metadata: Metadata): void {
    const name = this.#path.slice(1);
    const { remoteAddress } = this.getConnectionInfo();
    const attributes: Attributes = { ...rpcSpanAttributes(name), "client.address": remoteAddress };
    const [traceparent] = metadata.get("traceparent");
    const tracestate = metadata.get("tracestate").join(",");
    this.#request = startRequestSpan(name, { attributes }, { traceparent, tracestate });
  }

  #within(run: () => void): void {
    if (this.#request === undefined) run();
    else this.#request.within(run);
  }

  #end(code: status): void {
    const span = this.#request?.span;
    if (span === undefined) return;
    this.#request = undefined;
    span.setAttribute(rpcStatusAttribute, status[code]);
    endSpan(span, faults.has(code) ? status[code] : undefined);
  }
}
