/** A gRPC server whose rpcs can also be multiplexed over one stream or socket (see envelope.ts). */
import { Server, ServerInterceptingCall } from "@grpc/grpc-js";
import type { ServerInterceptor, ServerOptions } from "@grpc/grpc-js";
import type { MessageAllowance } from "../../message-allowance.ts";
import type { ClientSocket } from "../../open-port.ts";
import { OrderedRequestCall } from "./ordered-requests.ts";
import type { RequestQueues } from "./ordered-requests.ts";
import { isUrgentRpc } from "./message-meter.ts";
import { meterGrpcCall } from "./meter-grpc-call.ts";
import type { MultiplexedStreamOptions } from "./serve-multiplexed-stream.ts";
import { exchangeRpcPath } from "./envelope.ts";
import type { RegisteredRpc } from "./run-handler.ts";
import { serveMultiplexedStream } from "./serve-multiplexed-stream.ts";
import type { InterceptedCall } from "./served-call.ts";
import { ServedSocket } from "./served-socket.ts";
import type { ServedSocketOptions } from "./served-socket.ts";

interface EnvelopeServerDependencies extends Pick<
  MultiplexedStreamOptions,
  "live" | "clock" | "token"
> {
  readonly allowance?: MessageAllowance;
}

export class EnvelopeServer extends Server {
  readonly #rpcs: Map<string, RegisteredRpc>;
  readonly #exchangeOptions: MultiplexedStreamOptions;
  readonly #allowance: MessageAllowance | undefined;

  constructor(options: ServerOptions, { allowance, ...shared }: EnvelopeServerDependencies) {
    const { interceptors = [] } = options;
    const rpcs = new Map<string, RegisteredRpc>();
    const exchangeOptions = { rpcs, interceptors, ...shared };
    const queues: RequestQueues = new Map();
    // Interceptors apply to each call inside an exchange, but not to the exchange itself.
    const intercept: ServerInterceptor = (method, outer) => {
      const isUrgent = isUrgentRpc(method.path);
      const meter = allowance && !isUrgent ? meterGrpcCall(outer, allowance) : undefined;
      if (method.path === exchangeRpcPath) {
        const parts = { ...exchangeOptions, meter };
        return new ExchangeCall(outer, () => serveMultiplexedStream(outer, parts));
      }
      const call = interceptors.reduce<InterceptedCall>(
        (inner, each) => each(method, inner),
        method.requestStream ? outer : new OrderedRequestCall(outer, queues),
      );
      return call instanceof ServerInterceptingCall ? call : new ServerInterceptingCall(call);
    };
    super({ ...options, interceptors: [intercept] });
    this.#rpcs = rpcs;
    this.#exchangeOptions = exchangeOptions;
    this.#allowance = allowance;
    const asIs = (bytes: Buffer): Buffer => bytes;
    super.register(exchangeRpcPath, () => {}, asIs, asIs, "bidi");
  }

  /** Serves an exchange on a plain socket, whose greeting has been consumed. */
  serveSocket(socket: ClientSocket, options: Omit<ServedSocketOptions, "allowance">): void {
    const outer = new ServedSocket(socket, { ...options, allowance: this.#allowance });
    serveMultiplexedStream(outer, { ...this.#exchangeOptions, meter: outer.meter });
  }

  override register<Request, Response>(
    ...args: Parameters<typeof Server.prototype.register<Request, Response>>
  ): boolean {
    const [path, handler, responseSerialize, requestDeserialize, type] = args;
    const requestStream = type === "bidi" || type === "clientStream";
    const responseStream = type === "bidi" || type === "serverStream";
    const method = { path, requestStream, responseStream, requestDeserialize, responseSerialize };
    this.#rpcs.set(path, { ...method, handler } as unknown as RegisteredRpc);
    return super.register(...args);
  }
}

/**
 * Serves the Exchange rpc from an interceptor, bypassing the gRPC library's handler. The exchange
 * needs the connection's addresses, which only interceptors can see, and needs no stream object.
 */
class ExchangeCall extends ServerInterceptingCall {
  readonly #serve: () => void;

  constructor(call: InterceptedCall, serve: () => void) {
    super(call);
    this.#serve = serve;
  }

  override start(): void {
    this.#serve();
  }
}
