/**
 * The gRPC listener. It serves our services, server reflection (v1 and v1alpha) and the standard
 * health service over HTTP/2, and exchanges of envelopes also on plain sockets, with or without TLS.
 *
 *   serving ──drain()──▶ draining ──close()──▶ closed
 *
 * A draining listener accepts no connections or calls, and reports NOT_SERVING. Subscriptions and
 * replays end with UNAVAILABLE, so that their clients reconnect elsewhere. Other calls in progress
 * still finish.
 */
import { logVerbosity, ServerInterceptingCall, setLogVerbosity } from "@grpc/grpc-js";
import type { Server, ServerInterceptor, ServerOptions } from "@grpc/grpc-js";
import { withoutUndefined } from "../../base/without-undefined.ts";
import type { Clock } from "../../ports/clock.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { isTracing } from "../../ports/tracing.ts";
import { callTracingInterceptor } from "./call-spans.ts";
import { acceptGrpcConnections } from "./connections.ts";
import { requestBytesMax } from "./envelopes/envelope.ts";
import { EnvelopeServer } from "./envelopes/envelope-server.ts";
import { ClientRegistry } from "../clients.ts";
import type { LeaderConnector, MetaShardConnector } from "../leader-connector.ts";
import type { ClientSocket, PortOpener } from "../open-port.ts";
import type { ListenerTlsSettings } from "../tls-detecting-port.ts";
import { withRequestSizeTracking } from "./services/call-limits.ts";
import { ConnectionGates } from "./services/connection-gates.ts";
import { consumerGroupServiceHandlers } from "./services/consumer-group-service.ts";
import { isRelayedToMetaShard } from "./messages/direct-calls.ts";
import { fieldCountLimitInterceptor, withRequestFieldCountLimit } from "./messages/field-limit.ts";
import { StreamPacer } from "./services/stream-pacer.ts";
import { eventServiceDefinition, eventServiceHandlers } from "./services/event-service.ts";
import { withSerializedReplies } from "./messages/data-replies.ts";
import { withLargeRequestsEncoded } from "./messages/large-requests.ts";
import { dataServiceHandlers } from "./services/data-service.ts";
import { documentHandlers } from "./services/document-handlers.ts";
import type { GrpcEngine } from "./services/grpc-engine.ts";
import { HealthService } from "./services/health.ts";
import { LongLivedCallRegistry } from "./services/long-lived-call-registry.ts";
import { callTrackingInterceptor } from "./services/call-tracking.ts";
import type { FinishedCallMetrics } from "./services/call-tracking.ts";
import { dispatchByNamespace } from "./services/namespace-handlers.ts";
import { partitionServiceHandlers } from "./services/partition-service.ts";
import { fullServiceName, serviceDefinition, serviceNames } from "./messages/proto-file.ts";
import type { ServiceName } from "./messages/proto-file.ts";
import { MetaShardCallRelay } from "./relay-calls.ts";
import { addReflection } from "./services/reflection.ts";
import { scheduleServiceHandlers } from "./services/schedule-service.ts";
import { seriesHandlers } from "./services/series-handlers.ts";
import { topicServiceHandlers } from "./services/topic-service.ts";
import { createDirectService } from "./services/direct-service.ts";
import type { ServedService } from "./services/direct-service.ts";

/** The maximum number of concurrent calls on one connection. A subscription counts as a call. */
const streamsPerConnectionMax = 100_000;

/**
 * The interval and timeout of keepalive pings, which detect connections lost to a network failure.
 */
const keepaliveDefault = { everyMs: 20_000, timeoutMs: 20_000 };

/** How long drain() waits for calls in progress before it drops their clients. */
const drainMsMax = 5_000;

const serverOptions: ServerOptions = {
  "grpc.max_receive_message_length": requestBytesMax,
  "grpc.max_send_message_length": -1,
  "grpc.max_concurrent_streams": streamsPerConnectionMax,
  // Channelz would keep statistics for every call and connection, which nothing reads.
  "grpc.enable_channelz": 0,
};

export interface GrpcListenOptions {
  readonly engine: GrpcEngine;
  /** The address to bind: "host:port", or ":port" for all interfaces. Port 0 picks a free port. */
  readonly address: string;
  readonly clock: Clock;
  /** If set, clients that start with a TLS handshake use TLS. */
  readonly tls?: ListenerTlsSettings | undefined;
  readonly keepalive?: { readonly everyMs: number; readonly timeoutMs: number };
  /**
   * The client registry that the server's listeners share. If omitted, the listener creates its
   * own.
   */
  readonly clients?: ClientRegistry;
  /** Opens the port. By default, this process binds it. */
  readonly openPort?: PortOpener | undefined;
  /** The route to the leader. It is set only on a follower. */
  readonly leader?: LeaderConnector | undefined;
  /** The route to the meta shard. It is set only in the processes of the other shards. */
  readonly front?: MetaShardConnector | undefined;
  /** Called when a call has ended. */
  readonly onCall?: (observation: FinishedCallMetrics) => void;
}

export interface GrpcListener {
  /** The bound address, as "host:port". */
  readonly address: string;
  connections(): number;
  /** Ends long-lived streams, and waits for the other calls in progress, with a timeout. */
  drain(): Promise<void>;
  /** Drops every connection. */
  close(): Promise<void>;
}

/** Starts the listener. Rejects with UNAVAILABLE if the address cannot be bound. */
export async function listenGrpc(options: GrpcListenOptions): Promise<GrpcListener> {
  const { engine, clock } = options;
  // Errors are thrown or returned to the client; the library would also print them to stderr.
  setLogVerbosity(logVerbosity.NONE);
  const { everyMs, timeoutMs } = options.keepalive ?? keepaliveDefault;
  const keepalive = { "grpc.keepalive_time_ms": everyMs, "grpc.keepalive_timeout_ms": timeoutMs };
  const live = new LongLivedCallRegistry(clock);
  const gates = new ConnectionGates(clock, engine);
  const clients = options.clients ?? new ClientRegistry(clock, engine.users);
  const intercepting = [...interceptors(options, clients), gates.interceptor];
  const settings = { ...serverOptions, ...keepalive, interceptors: intercepting };
  const server = new EnvelopeServer(settings, {
    live,
    allowance: clients.allowance,
    clock,
    token: engine.shards?.locator?.token,
  });
  const relayed = options.front && new MetaShardCallRelay(options.front, live);
  addServices(server, engine, { live, relayed, clock, gates });
  const services = serviceNames.map(fullServiceName);
  // "" stands for the whole server.
  const health = new HealthService(["", ...services]);
  health.addTo(server);
  addReflection(server, [...services, "grpc.health.v1.Health"]);
  const onConnection = (socket: ClientSocket): void => relayed?.connected(socket);
  // Like the gRPC library's pings, those of sockets use real time even if the database does not.
  const socketOptions = { clock: new RealClock(), keepalive: { everyMs, timeoutMs } };
  const serveExchange = (socket: ClientSocket): void => server.serveSocket(socket, socketOptions);
  const accepting = { ...options, onConnection, serveExchange };
  const connections = await acceptGrpcConnections(server, accepting);
  let drained: Promise<void> | undefined;
  const drain = (): Promise<void> => {
    drained ??= new Promise((resolve) => {
      health.set("NOT_SERVING");
      live.drain("Server is shutting down");
      connections.stop();
      const timeout = clock.after(drainMsMax, resolve);
      const others = connections.drain();
      server.tryShutdown(() => {
        void others.then(() => {
          timeout.cancel();
          resolve();
        });
      });
    });
    return drained;
  };
  return {
    address: connections.address,
    connections: () => connections.size,
    drain,
    async close() {
      live.drain("Server is shutting down");
      server.forceShutdown();
      await connections.close();
    },
  };
}

function interceptors(options: GrpcListenOptions, clients: ClientRegistry): ServerInterceptor[] {
  const { clock, engine, onCall, front } = options;
  const { users, limits } = engine;
  const open = callTrackingInterceptor({ clock, users, limits, onCall, clients });
  const own = [...(isTracing() ? [callTracingInterceptor] : []), fieldCountLimitInterceptor, open];
  if (front === undefined) return own;
  return own.map((each): ServerInterceptor => (method, call) => {
    return isRelayedToMetaShard(method.path)
      ? new ServerInterceptingCall(call)
      : each(method, call);
  });
}

function addServices(
  server: Server,
  engine: GrpcEngine,
  options: {
    readonly live: LongLivedCallRegistry;
    readonly relayed: MetaShardCallRelay | undefined;
    readonly clock: Clock;
    readonly gates: ConnectionGates;
  },
): void {
  const { live, relayed, clock, gates } = options;
  const register = ([all, handlers]: ServedService): void => {
    const own = relayed?.addTo(server, all) ?? all;
    if (Object.keys(own).length === 0) return;
    server.addService(
      withRequestFieldCountLimit(withRequestSizeTracking(own, engine.limits)),
      handlers,
    );
  };
  const serve = (...service: ServedService): void => {
    register(service);
    register(createDirectService(engine, service));
  };
  const add = (name: ServiceName, make: Parameters<typeof dispatchByNamespace>[1]): void => {
    const isEvents = name === "EventService";
    const definition = isEvents ? eventServiceDefinition() : serviceDefinition(name);
    serve(definition, dispatchByNamespace(engine, make));
  };
  const pacer = new StreamPacer(clock);
  add("EventService", (each) => eventServiceHandlers(each, live, pacer));
  add("ConsumerGroupService", ({ events }) => consumerGroupServiceHandlers(events, clock));
  add("PartitionService", (each) => partitionServiceHandlers(each, clock));
  add("TopicService", ({ events }) => topicServiceHandlers(events, clock));
  add("ScheduleService", ({ events }) => scheduleServiceHandlers(events, clock));
  const { data, seriesAccess, limits } = engine;
  if (data === undefined) return;
  const parts = {
    ...copyEngineServices(engine),
    ...withoutUndefined({ seriesAccess, limits }),
    data,
  };
  // Use a getter, because a configuration reload can change the setting.
  Object.defineProperty(parts, "commandItemsMax", { get: () => engine.commandItemsMax });
  const handlers = {
    ...dataServiceHandlers(parts, live, { clock, gates }),
    ...documentHandlers(parts, live, gates),
    ...seriesHandlers(engine, live),
  };
  const service = withSerializedReplies(withLargeRequestsEncoded(serviceDefinition("DataService")));
  serve(service, handlers);
}

/** Copies the engine's services into a plain object, because a spread would skip its getters. */
function copyEngineServices(engine: GrpcEngine): GrpcEngine {
  const { events, encoded, users, shards } = engine;
  const converse = engine.converse?.bind(engine);
  return {
    events,
    encoded,
    shards,
    ...(users === undefined ? {} : { users }),
    ...(converse === undefined ? {} : { converse }),
  };
}
