/**
 * Makes gRPC calls to a CronosDB server: looks up rpcs by name, retries calls where that is safe,
 * and converts statuses to CronosErrors. failover-channel.ts chooses among the server's addresses.
 */
import type { EventEmitter } from "node:events";
import { status } from "@grpc/grpc-js";
import type {
  Client,
  Metadata,
  ClientDuplexStream,
  ClientReadableStream,
  ServiceError,
  StatusObject,
} from "@grpc/grpc-js";
import { CronosError } from "../base/errors.ts";
import { wasNotRun } from "../base/outcome.ts";
import { withoutStackTraces } from "../base/stack-traces.ts";
import { currentLane } from "../engine/common/handler-lane.ts";
import { directPathOf, hasDirectPath } from "../protocols/grpc/messages/direct-calls.ts";
import {
  errorFromStatus,
  isServiceError,
  toServiceError,
} from "../protocols/grpc/messages/grpc-status.ts";
import { namespaceHeader } from "../protocols/grpc/services/namespace-handlers.ts";
import { findRpcMethod } from "../protocols/grpc/messages/proto-file.ts";
import type { RpcMethod, ServiceName } from "../protocols/grpc/messages/proto-file.ts";
import { callMetadata, laneOfCaller, withHeader, withLane } from "./call-metadata.ts";
import { routingKeyOfCall } from "./call-routing-key.ts";
import type { CallRoutingKey } from "./call-routing-key.ts";
import { openClientConnection, waitUntilConnected } from "./client-connection.ts";
import type { ClientConnection, ClientConnectionOptions } from "./client-connection.ts";
import { addAddressToConnectionError } from "./connection-failure.ts";
import { multiplexingChannelOf } from "./multiplexing-channel.ts";
import { routeNameOf } from "./direct-shard-router.ts";
import type { DirectShardRouter } from "./direct-shard-router.ts";
import type { ConnectTls } from "./connect-tls.ts";
import {
  isReadOnlyCall,
  wasRejectedWithoutEffect,
  isUnavailableError,
  CallRetryState,
} from "./retries.ts";
import { runInClientSpan, withTraceContext } from "./traced-calls.ts";
import type { TracedRpc } from "./traced-calls.ts";
import { attemptUnaryCall } from "./unary-call.ts";

/** Maps each stream to the connection that it uses. */
const clients = new WeakMap<object, Client>();

export interface CallOptions {
  /** Cancels the call, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** Whether the call is idempotent. By default, only reads are. */
  readonly isRepeatable?: boolean;
  /**
   * Whether the call may block indefinitely. Closing the connection does not wait for such calls.
   */
  readonly mayBlock?: boolean;
  /** The topic by which the call is routed, if the request is encoded or does not name it. */
  readonly topic?: unknown;
  /** The lane in which the call keeps its order, if it is not the caller's (call-metadata.ts). */
  readonly lane?: number | undefined;
}

export interface StreamOptions extends Pick<CallOptions, "lane"> {
  /** The name of a header to send with the value 1. */
  readonly flag?: string;
  readonly target?: CallRoutingKey | undefined;
}

export class RpcClient {
  readonly #connection: ClientConnection;
  readonly #metadata: Metadata;

  private constructor(connection: ClientConnection, metadata: Metadata) {
    this.#connection = connection;
    this.#metadata = metadata;
  }

  /** Starts to connect to a server, or to one of several. */
  static to(given: string | readonly string[], options: ClientConnectionOptions = {}): RpcClient {
    const { connection, metadata } = openClientConnection(given, options);
    return new RpcClient(connection, metadata);
  }

  /** The namespace in which calls run. "" is the user's home namespace. */
  get namespace(): string {
    return String(this.#metadata.get(namespaceHeader)[0] ?? "");
  }

  /**
   * Returns an instance that shares this connection, and makes its calls in the given namespace.
   */
  inNamespace(name: string): RpcClient {
    const metadata = this.#metadata.clone();
    metadata.set(namespaceHeader, name);
    return new RpcClient(this.#connection, metadata);
  }

  get clientId(): string {
    return this.#connection.clientId;
  }

  /** Whether the client was given more than one server address. */
  get hasSeveralAddresses(): boolean {
    return this.#connection.channel.addresses.length > 1;
  }

  /** The address of the server that is currently used. */
  get address(): string {
    return this.#connection.channel.address;
  }

  /** Whether the connection to that server is established. */
  get isConnected(): boolean {
    const { channel } = this.#connection;
    return (
      !channel.isClosed &&
      multiplexingChannelOf(this.#routes?.metaClient ?? channel.current).isReady
    );
  }

  /** Whether the main connection has calls in progress, or had some very recently. */
  get isInUse(): boolean {
    return multiplexingChannelOf(this.#connection.channel.current).isInUse;
  }

  get isSharded(): boolean {
    return this.#routes !== undefined;
  }

  /** Whether calls may reach other processes of the server than the main connection does. */
  get hasDirectConnections(): boolean {
    return this.#routes?.hasTable === true;
  }

  /** Resolves once connected. Rejects with UNAVAILABLE if there is no connection by `deadline`. */
  ready(deadline: number, tls: boolean | ConnectTls = false): Promise<void> {
    return waitUntilConnected(this.#connection, deadline, tls);
  }

  /** How long calls are retried while no server responds. */
  get retryMs(): number {
    return this.#connection.retryMs;
  }

  /** Creates the retry state for one call that should survive the loss of its server. */
  retries(): CallRetryState {
    return new CallRetryState(this.#connection);
  }

  /**
   * Makes a unary call. A request that is a Buffer is already encoded. `Answer` is not checked, and
   * must be the rpc's response type in the proto file.
   */
  // oxlint-disable-next-line max-params -- what is called, with what, and how
  async call<Answer>(
    service: ServiceName,
    name: string,
    request: object = {},
    options: CallOptions = {},
  ): Promise<Answer> {
    const rpc = { service, name };
    const { pending } = this.#connection;
    pending.release();
    if (options.mayBlock === true)
      return runInClientSpan(rpc, () => this.#call(rpc, request, options));
    const lane = options.lane === undefined ? currentLane() : undefined;
    lane?.beginRemoteCall(rpc, !isReadOnlyCall(name, request));
    pending.begin();
    try {
      return await runInClientSpan(rpc, () => this.#call<Answer>(rpc, request, options));
    } finally {
      pending.end();
      lane?.endRemoteCall(rpc);
    }
  }

  /** Returns a signal that follows `outer`, and is also aborted by close(). */
  beginWait(outer: AbortSignal | undefined): { readonly signal: AbortSignal; end(): void } {
    const { waits, channel } = this.#connection;
    outer?.throwIfAborted();
    if (channel.isClosed) throw connectionClosed();
    const wait = new AbortController();
    const abort = (): void => wait.abort(outer?.reason);
    outer?.addEventListener("abort", abort);
    waits.add(wait);
    const end = (): void => {
      outer?.removeEventListener("abort", abort);
      waits.delete(wait);
    };
    return { signal: wait.signal, end };
  }

  /** Defers `call` until this tick's microtasks have run or another call begins. */
  hold(call: () => Promise<void>): void {
    this.#connection.pending.hold(call);
  }

  /** Makes settled() wait for this work too, and returns it. */
  inProgress<T>(work: Promise<T>): Promise<T> {
    const { pending } = this.#connection;
    const end = (): void => pending.end();
    pending.begin();
    work.then(end, end);
    return work;
  }

  /** Starts the calls that hold() has deferred. */
  releaseHeld(): void {
    this.#connection.pending.release();
  }

  /** Resolves when no unary call is in progress, except calls that may block. */
  settled(): Promise<void> {
    return this.#connection.pending.settled();
  }

  async #call<Answer>(
    { service, name }: TracedRpc,
    request: object,
    options: CallOptions,
  ): Promise<Answer> {
    const { signal, isRepeatable = isReadOnlyCall(name, request) } = options;
    const routes = this.#routes;
    let target = routes && this.#targetOf(name, request, options);
    const route = routeNameOf(target);
    const switching = routes?.order.waitOf(route);
    if (switching !== undefined) await switching;
    const { channel, clock, retryMs, publishRetryMs } = this.#connection;
    const isPublish = name.startsWith("Publish");
    const retries = new CallRetryState({
      channel,
      clock,
      retryMs: isPublish ? publishRetryMs : retryMs,
    });
    const calledAt = clock.monotonic();
    // Tracks whether any attempt may have executed a write. The last error alone does not tell.
    let mayHaveRun = false;
    for (;;) {
      signal?.throwIfAborted();
      if (mayHaveRun && channel.isClosed) throw closedWithoutAnswer(name, channel.address);
      const { client: home, address } = channel;
      const owner = target === undefined ? undefined : routes?.clientFor(target, name);
      const client = owner ?? routes?.metaClient ?? home;
      const method = methodOf({ service, name }, owner);
      const metadata = callMetadata(this.#metadata, options.lane);
      const unaryRequest = { method, request, metadata, signal };
      const attempt = attemptUnaryCall(multiplexingChannelOf(client), unaryRequest);
      const isOrdered = routes !== undefined && options.mayBlock !== true;
      const outcome = await (isOrdered ? routes.order.track(route, attempt) : attempt);
      channel.recordStatus(client, "answer" in outcome ? status.OK : outcome.failure.code);
      if ("answer" in outcome) return outcome.answer as Answer;
      const { wasSent } = outcome;
      // Copy the status before changing it, because all calls of an exchange share the object.
      const ended = { ...outcome.failure };
      addAddressToConnectionError(ended, address);
      const failure = toServiceError(ended);
      if (signal?.aborted === true) throw signal.reason;
      const error = errorFromStatus(failure);
      const isSafe = isRepeatable || !wasSent || wasRejectedWithoutEffect(error, name, request);
      const isLost = error.code === "UNAVAILABLE";
      const isDropped = channel.isClosed && ended.code === status.CANCELLED;
      const isUnanswered = (isLost || isDropped) && wasSent && !wasNotRun(error);
      mayHaveRun ||= isUnanswered && !isReadOnlyCall(name, request);
      if (isDropped && mayHaveRun) throw closedWithoutAnswer(name, address);
      // UNIMPLEMENTED on a direct connection means that it has reconnected to an older server
      // version. The call is then retried on the main connection.
      const isUnknown = owner !== undefined && ended.code === status.UNIMPLEMENTED;
      if (isUnknown || this.#mayFallBack(client, home, error)) {
        routes?.failed(client);
        target = undefined;
        if (isSafe || isUnknown) continue;
      }
      if (isSafe && (await retries.waitForRetry(error, wasSent ? undefined : calledAt))) continue;
      throw mayHaveRun || (isLost && !isSafe) ? unknownOutcome(name, failure) : error;
    }
  }

  /** The direct routes, or undefined unless the server has several shards. */
  get #routes(): DirectShardRouter | undefined {
    const { channel, routes } = this.#connection;
    // The server is sharded if it has sent a process token or a routing table. The token alone is
    // not enough: after a failover it is missing until the first response.
    const isSharded =
      routes?.hasTable === true || multiplexingChannelOf(channel.current).token !== undefined;
    return isSharded && !channel.isClosed ? routes : undefined;
  }

  #targetOf(rpc: string, request: object, options: CallOptions): CallRoutingKey | undefined {
    return routingKeyOfCall(rpc, request, { namespace: this.namespace, topic: options.topic });
  }

  /** Returns whether a call that has failed on a direct connection would now take another one. */
  #mayFallBack(client: Client, home: Client, error: CronosError): boolean {
    return client !== home && client !== this.#routes?.metaClient && isUnavailableError(error);
  }

  #hasLostRoute(stream: object): boolean {
    const client = clients.get(stream);
    if (!client || !this.#routes || client === this.#connection.channel.current) return false;
    return !multiplexingChannelOf(client).isReady;
  }

  /**
   * Returns the connection to a topic's shard, or else to the meta shard. Undefined stands for the
   * first connection only, so that a stream can tell when it has a better route.
   */
  ownerOf(topic: string): Client | undefined {
    const first = this.#connection.channel.current;
    const usual = this.#routes?.metaClient ?? first;
    const owner = this.#routes?.clientFor(["topic", this.namespace, topic]) ?? usual;
    return owner === first && usual === first ? undefined : owner;
  }

  /** Sets the function that moves open streams to their current routes. */
  onRoutesRefreshed(reroute: () => void): void {
    if (this.#connection.routes !== undefined) this.#connection.routes.onRefreshed = reroute;
  }

  /**
   * Identifies the ready connection on which bidiStream() would open Transact for the target. That
   * may be the main connection. Returns undefined if there is no direct route.
   */
  routeOf(target: CallRoutingKey): object | undefined {
    return this.#routes?.clientFor(target, "Transact");
  }

  /** Starts a server-streaming call. */
  read(service: ServiceName, name: string, request: object): ClientReadableStream<object> {
    const routes = this.#routes;
    const target = routes && this.#targetOf(name, request, {});
    const owner = target === undefined ? undefined : routes?.clientFor(target, name);
    const method = methodOf({ service, name }, owner);
    return this.#openStream((client) => {
      return client.makeServerStreamRequest(
        method.path,
        method.requestSerialize,
        method.responseDeserialize,
        request,
        callMetadata(this.#metadata),
      );
    }, owner);
  }

  /** Starts a bidirectional streaming call, on the target's shard if a route to it is ready. */
  bidiStream(
    service: ServiceName,
    name: string,
    { target, lane = laneOfCaller(), flag }: StreamOptions = {},
  ): ClientDuplexStream<object, object> {
    const metadata = flag === undefined ? this.#metadata : withHeader(this.#metadata, flag, "1");
    const owner = target === undefined ? undefined : this.#routes?.clientFor(target, name);
    const method = methodOf({ service, name }, owner);
    return this.#openStream((client) => {
      return client.makeBidiStreamRequest(
        method.path,
        (request: object) =>
          Buffer.isBuffer(request) ? request : method.requestSerialize(request),
        method.responseDeserialize,
        withLane(withTraceContext(metadata), lane),
      );
    }, owner);
  }

  /**
   * Opens a bidirectional stream of messages that the caller encodes and decodes. The stream serves
   * many callers, so it belongs to no trace.
   */
  stream(service: ServiceName, name: string, owner?: Client): ClientDuplexStream<Buffer, Buffer> {
    const method = findRpcMethod(service, name);
    return this.#openStream((client) => {
      return client.makeBidiStreamRequest(method.path, asIs, asIs, this.#metadata);
    }, owner);
  }

  /**
   * Yields the responses of a server-streaming call. If the connection is lost before the first
   * response, the request is retried where that is safe. Leaving the loop cancels the call.
   */
  async *responses(
    { service, name }: TracedRpc,
    request: object,
    { signal, isRepeatable = false }: CallOptions = {},
  ): AsyncGenerator<object, void, undefined> {
    const retries = this.retries();
    const calledAt = this.#connection.clock.monotonic();
    let hasAnswered = false;
    let hasFallenBack = false;
    const switching = this.#routes?.order.waitOf(routeNameOf(this.#targetOf(name, request, {})));
    if (switching !== undefined) await switching;
    for (;;) {
      signal?.throwIfAborted();
      const stream = this.read(service, name, request);
      const cancel = (): void => stream.cancel();
      signal?.addEventListener("abort", cancel, { once: true });
      try {
        for await (const answer of stream) {
          hasAnswered = true;
          yield answer as object;
        }
        return;
      } catch (failure) {
        signal?.throwIfAborted();
        if (!isServiceError(failure)) throw failure;
        const error = errorFromStatus(failure);
        const wasSent = this.wasSent(stream);
        const isSafe = isRepeatable || !wasSent;
        if (!isSafe && error.code === "UNAVAILABLE") throw unknownOutcome(name, failure);
        if (!isSafe || hasAnswered) throw error;
        if (!hasFallenBack && this.#hasLostRoute(stream)) {
          hasFallenBack = true;
          continue;
        }
        if (!(await retries.waitForRetry(error, wasSent ? undefined : calledAt))) throw error;
      } finally {
        signal?.removeEventListener("abort", cancel);
        cancel();
      }
    }
  }

  /** Returns whether the stream has reached a server, which may then have started the request. */
  wasSent(stream: { getPeer(): string }): boolean {
    const client = clients.get(stream);
    return client === undefined || hasPeer(stream, client);
  }

  /**
   * Fails over to another server, after this stream's server has reported that it is not the
   * leader.
   */
  failOver(stream: object): void {
    const client = clients.get(stream);
    if (client === undefined) return;
    this.#connection.routes?.failed(client);
    this.#connection.channel.failOver(client);
  }

  /** Closes the connections and aborts blocking waits. Other calls in progress continue. */
  close(): void {
    for (const wait of this.#connection.waits) wait.abort(connectionClosed());
    this.#connection.routes?.close();
    this.#connection.channel.close();
  }

  /** Closes the connections and cancels the calls in progress. */
  drop(): void {
    this.close();
    for (const exchange of this.#connection.exchanges) exchange.cancel();
  }

  /**
   * Opens a stream, and reports its status to the channel so that a failure triggers a failover.
   */
  #openStream<Stream extends EventEmitter>(
    open: (client: Client) => Stream,
    owner?: Client,
  ): Stream {
    const { channel, pending, routes } = this.#connection;
    pending.release();
    const client = owner ?? this.#routes?.metaClient ?? channel.client;
    const { address } = channel;
    // grpc-js keeps an Error with the caller's stack while a stream is open. That stack refers to the
    // objects of its frames, such as the delivery whose acknowledgement has opened the stream.
    const stream = withoutStackTraces(() => open(client));
    clients.set(stream, client);
    // Register this listener before the caller's, so that they see the error with the server's
    // address added.
    stream.once("error", (failure: unknown) => {
      if (isServiceError(failure)) addAddressToConnectionError(failure, address);
    });
    stream.once("metadata", () => channel.recordStatus(client, status.OK));
    stream.once("status", ({ code }: StatusObject) => {
      const hasFailed = code === status.UNAVAILABLE || code === status.UNIMPLEMENTED;
      if (owner !== undefined && hasFailed) routes?.failed(owner);
      channel.recordStatus(client, code);
    });
    return stream;
  }
}

/** Looks up an rpc. On the connection to the data's owner, it has its direct path. */
function methodOf({ service, name }: TracedRpc, owner: Client | undefined): RpcMethod {
  const method = findRpcMethod(service, name);
  const isDirect = owner !== undefined && hasDirectPath(name);
  return isDirect ? { ...method, path: directPathOf(method.path) } : method;
}

/** Returns whether a call was sent. Until then, gRPC reports the channel's target as the peer. */
function hasPeer(call: { getPeer(): string }, client: Client): boolean {
  return call.getPeer() !== client.getChannel().getTarget();
}

function unknownOutcome(name: string, failure: ServiceError): CronosError {
  failure.details = `Outcome of ${name} is not known: ${failure.details}`;
  return errorFromStatus(failure, { outcome: "unknown" });
}

function closedWithoutAnswer(name: string, address: string): CronosError {
  const message = `Outcome of ${name} is not known: the connection to ${address} was closed`;
  return new CronosError("CLOSED", message, { details: { outcome: "unknown" } });
}

function connectionClosed(): CronosError {
  return new CronosError("CLOSED", "Database is closed");
}

function asIs(bytes: Buffer): Buffer {
  return bytes;
}
