/**
 * The gRPC listener: HTTP/2, plain and over TLS, with our services, server reflection (v1 and
 * v1alpha) and the standard health service.
 *
 *   serving ──drain()──▶ draining ──close()──▶ closed
 *
 * Draining: no new connections or calls, health says NOT_SERVING, subscriptions and replays end
 * with UNAVAILABLE so that their clients reconnect elsewhere; calls in progress are still answered.
 */
import { logVerbosity, ServerInterceptingCall, setLogVerbosity } from "@grpc/grpc-js";
import type {
  Server,
  ServerInterceptor,
  ServerOptions,
  ServiceDefinition,
  UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { must } from "../../base/assert.ts";
import { withoutUndefined } from "../../base/without-undefined.ts";
import type { Clock } from "../../ports/clock.ts";
import { isTracing } from "../../ports/tracing.ts";
import { traceCalls } from "./call-spans.ts";
import { takeConnections } from "./connections.ts";
import { requestBytesMax } from "./envelopes/envelope.ts";
import { EnvelopeServer } from "./envelopes/envelope-server.ts";
import { Clients } from "../clients.ts";
import type { LeaderRoute, MetaRoute } from "../leader-route.ts";
import type { ClientSocket, OpenPort } from "../open-port.ts";
import type { ListenerTls } from "../tls-port.ts";
import { withSizes } from "./services/call-limits.ts";
import { consumerGroupServiceHandlers } from "./services/consumer-group-service.ts";
import { directCallPath } from "./messages/direct-calls.ts";
import { refuseTooMany, withFieldLimit } from "./messages/field-limit.ts";
import { eventServiceDefinition, eventServiceHandlers } from "./services/event-service.ts";
import { dataServiceHandlers } from "./services/data-service.ts";
import { documentHandlers } from "./services/document-handlers.ts";
import type { GrpcEngine } from "./services/grpc-engine.ts";
import { Health } from "./services/health.ts";
import { LiveCalls } from "./services/live-calls.ts";
import { openCalls } from "./services/open-call.ts";
import type { CallObservation } from "./services/open-call.ts";
import { inCalledNamespace } from "./services/namespace-handlers.ts";
import { partitionServiceHandlers } from "./services/partition-service.ts";
import { fullServiceName, serviceDefinition, serviceNames } from "./messages/proto-file.ts";
import type { ServiceName } from "./messages/proto-file.ts";
import { isRelayed, RelayedCalls } from "./relay-calls.ts";
import { addReflection } from "./services/reflection.ts";
import { scheduleServiceHandlers } from "./services/schedule-service.ts";
import { seriesHandlers } from "./services/series-handlers.ts";
import { topicServiceHandlers } from "./services/topic-service.ts";

/** Calls at the same time on one connection; a subscription is one. */
const streamsPerConnectionMax = 100_000;

/**
 * Interval of keepalive pings. A connection without an answer is dropped, because a lost network
 * does not close it.
 */
const keepaliveDefault = { everyMs: 20_000, timeoutMs: 20_000 };

/** How long drain() waits for calls in progress before it drops their clients. */
const drainMsMax = 5_000;

const serverOptions: ServerOptions = {
  "grpc.max_receive_message_length": requestBytesMax,
  "grpc.max_send_message_length": -1,
  "grpc.max_concurrent_streams": streamsPerConnectionMax,
  // Statistics of every call and connection that nothing reads.
  "grpc.enable_channelz": 0,
};

export interface GrpcListenOptions {
  readonly engine: GrpcEngine;
  /** "host:port" or ":port" for every address of the machine; port 0 chooses a free one. */
  readonly address: string;
  readonly clock: Clock;
  /** If set, clients that start with a TLS handshake use TLS. */
  readonly tls?: ListenerTls | undefined;
  readonly keepalive?: { readonly everyMs: number; readonly timeoutMs: number };
  /** Those of all listeners of the server; absent: this is the only one. */
  readonly clients?: Clients;
  /** Default: a port of its own. */
  readonly openPort?: OpenPort | undefined;
  /** On a node that follows. */
  readonly leader?: LeaderRoute | undefined;
  /** In a process of a shard other than the meta shard. */
  readonly front?: MetaRoute | undefined;
  /** Called when a call has ended. */
  readonly onCall?: (observation: CallObservation) => void;
}

export interface GrpcListener {
  /** "host:port" as it is bound. */
  readonly address: string;
  connections(): number;
  /** Ends streams without an end and waits for calls in progress, with a timeout. */
  drain(): Promise<void>;
  /** Drops every connection. */
  close(): Promise<void>;
}

/** Starts to serve. UNAVAILABLE when the address cannot be bound. */
export async function listenGrpc(options: GrpcListenOptions): Promise<GrpcListener> {
  const { engine, clock } = options;
  // Errors are thrown or returned to the client; the library would also print them to stderr.
  setLogVerbosity(logVerbosity.NONE);
  const { everyMs, timeoutMs } = options.keepalive ?? keepaliveDefault;
  const keepalive = { "grpc.keepalive_time_ms": everyMs, "grpc.keepalive_timeout_ms": timeoutMs };
  const live = new LiveCalls();
  const settings = { ...serverOptions, ...keepalive, interceptors: interceptors(options) };
  const server = new EnvelopeServer(settings, live, engine.shards?.locator?.token);
  const relayed = options.front && new RelayedCalls(options.front, live);
  addServices(server, engine, { live, relayed });
  const services = serviceNames.map(fullServiceName);
  // "" stands for the whole server.
  const health = new Health(["", ...services]);
  health.addTo(server);
  addReflection(server, [...services, "grpc.health.v1.Health"]);
  const onConnection = (socket: ClientSocket): void => relayed?.connected(socket);
  const connections = await takeConnections(server, { ...options, onConnection });
  let drained: Promise<void> | undefined;
  const drain = (): Promise<void> => {
    drained ??= new Promise((resolve) => {
      health.set("NOT_SERVING");
      live.drain("Server is shutting down");
      connections.stop();
      const patience = clock.after(drainMsMax, resolve);
      const forwarded = connections.drain();
      server.tryShutdown(() => {
        void forwarded.then(() => {
          patience.cancel();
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

function interceptors(options: GrpcListenOptions): ServerInterceptor[] {
  const { clock, engine, clients, onCall, front } = options;
  const { users, limits } = engine;
  const all = clients ?? new Clients(clock, users);
  const open = openCalls({ clock, users, limits, onCall, clients: all });
  const own = [...(isTracing() ? [traceCalls] : []), refuseTooMany, open];
  if (front === undefined) return own;
  return own.map((each): ServerInterceptor => (method, call) => {
    return isRelayed(method.path) ? new ServerInterceptingCall(call) : each(method, call);
  });
}

function addServices(
  server: Server,
  engine: GrpcEngine,
  { live, relayed }: { readonly live: LiveCalls; readonly relayed: RelayedCalls | undefined },
): void {
  const serve = (all: ServiceDefinition, handlers: UntypedServiceImplementation): void => {
    const own = relayed?.addTo(server, all) ?? all;
    if (Object.keys(own).length === 0) return;
    server.addService(withFieldLimit(withSizes(own, engine.limits)), handlers);
  };
  const add = (name: ServiceName, make: Parameters<typeof inCalledNamespace>[1]): void => {
    const isEvents = name === "EventService";
    const definition = isEvents ? eventServiceDefinition() : serviceDefinition(name);
    serve(definition, inCalledNamespace(engine, make));
  };
  add("EventService", (each) => eventServiceHandlers(each, live));
  add("ConsumerGroupService", ({ events }) => consumerGroupServiceHandlers(events));
  add("PartitionService", partitionServiceHandlers);
  add("TopicService", ({ events }) => topicServiceHandlers(events));
  add("ScheduleService", ({ events }) => scheduleServiceHandlers(events));
  const { data, seriesAccess, limits } = engine;
  if (data === undefined) return;
  const parts = { ...engineParts(engine), ...withoutUndefined({ seriesAccess, limits }), data };
  // A reload can change the setting.
  Object.defineProperty(parts, "commandItemsMax", { get: () => engine.commandItemsMax });
  const handlers = {
    ...dataServiceHandlers(parts, live),
    ...documentHandlers(parts, live),
    ...seriesHandlers(engine, live),
  };
  const service = serviceDefinition("DataService");
  serve({ ...service, DirectCall: { ...must(service["Call"]), path: directCallPath } }, handlers);
}

/** What is checked with and worked on, taken from getters. */
function engineParts(engine: GrpcEngine): GrpcEngine {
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
