/**
 * Starts the gateway of a shard other than the meta shard, which is the process's gRPC, HTTP and
 * MongoDB listeners. They handle events, acknowledgements and points locally, and forward other
 * requests to the meta shard. MongoDB's commands are relayed by protocols/mongo/relay.ts.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { Engine } from "../../engine/engine.ts";
import { formatListenAddress } from "../config/listen-address.ts";
import type { ListenAddress } from "../config/listen-address.ts";
import { listenForMongo } from "../listen-mongo.ts";
import { createGrpcCallObserver } from "../listeners.ts";
import type { ProcessFigureRecorder } from "../metrics/process-figures.ts";
import type { ListenerDependencies } from "../server.ts";
import { createWebSettings } from "../web-settings.ts";
import type { RunningShardServices } from "./serve-shard.ts";
import type { SharedPortAcceptor } from "./shared-port-acceptor.ts";

export interface GatewayDependencies
  extends
    Pick<
      ListenerDependencies,
      "clock" | "log" | "clients" | "config" | "configNow" | "tls" | "cluster"
    >,
    Pick<RunningShardServices, "shards" | "reports" | "relayLink"> {
  readonly engine: Engine;
  readonly metrics: ProcessFigureRecorder;
  readonly ports: SharedPortAcceptor;
}

interface GatewayListener {
  connections(): number;
  close(): Promise<void>;
}

/** Starts the listeners, and resolves with a function that closes them. */
export async function startGateway(deps: GatewayDependencies): Promise<() => Promise<unknown>> {
  const { config, reports, metrics, engine } = deps;
  const grpc = config.grpc && (await startGrpc(config.grpc, deps));
  const http = config.http && (await startHttp(config.http, deps));
  const openPort = deps.ports.opener("mongo");
  const onAnswered = (durationMs: number): void => metrics.recordMongoLatency(durationMs);
  const mongo =
    openPort && (await listenForMongo(must(config.mongo), { ...deps, openPort, onAnswered }));
  reports.figures = async () => metrics.take(await engine.localStats());
  reports.connections = () => ({
    mongo: deps.clients.countOf("mongo"),
    grpc: (grpc?.connections() ?? 0) - deps.ports.proxiedCount("grpc"),
    http: (http?.connections() ?? 0) - deps.ports.proxiedCount("http"),
  });
  return () => Promise.all([grpc?.close(), http?.close(), mongo?.close()]);
}

async function startGrpc(
  address: ListenAddress,
  deps: GatewayDependencies,
): Promise<GatewayListener> {
  const { listenGrpc } = await import("../../protocols/grpc/listen.ts");
  const { engine, clock, clients, tls, ports, reports, log } = deps;
  const listener = await listenGrpc({
    engine,
    clock,
    clients,
    tls,
    address: formatListenAddress(address),
    openPort: ports.opener("grpc"),
    front: ports.routeToMeta("grpc"),
    onCall: createGrpcCallObserver(log, (call) => reports.grpcCall(call)),
  });
  return { connections: listener.connections, close: () => listener.drain().then(listener.close) };
}

function throwNotForwarded(): never {
  throw new CronosError("INTERNAL", "Request should have been forwarded to shard 0");
}

async function startHttp(
  address: ListenAddress,
  deps: GatewayDependencies,
): Promise<GatewayListener> {
  const [
    { listenHttp },
    { publishRoutes },
    { subscribeRoutes },
    { healthProbeRoutes: probeRoutes },
    { influxWriteRoutes },
  ] = await Promise.all([
    import("../../protocols/http/http-server.ts"),
    import("../../protocols/http/routes/publish-routes.ts"),
    import("../../protocols/http/routes/subscribe-routes.ts"),
    import("../../protocols/http/routes/operation-routes.ts"),
    import("../../protocols/http/influx/write-routes.ts"),
  ]);
  const { engine, clock, clients, tls, ports, reports, log, shards, configNow } = deps;
  const { events, encoded, users, limits, queries, seriesAccess: access } = engine;
  if (deps.config.requiresAuth) access.requireCredentials();
  const requests = {
    count: (_: string, sender: string) => reports.pointsFrom(sender),
    watch: throwNotForwarded,
  };
  const takesPoints = (): boolean => !limits.isOn && shards.outdatedError === undefined;
  const eventsOf = (namespace: string) => engine.eventsOf(namespace);
  const own = {
    stats: engine,
    notReady: () => "Shard 0 does not answer",
    metrics: throwNotForwarded,
  };
  return listenHttp({
    ...address,
    routes: [...publishRoutes, ...subscribeRoutes, ...probeRoutes],
    backend: { events, encoded, eventsOf, users, limits, seriesAccess: access, clock, ...own },
    influx: {
      routes: influxWriteRoutes,
      backend: { writes: shards.writes, access, queries, requests },
    },
    tls,
    clients,
    openPort: ports.opener("http"),
    front: { ...ports.routeToMeta("http"), takesPoints, isAwake: () => ports.isMetaAwake() },
    web: createWebSettings(configNow),
    corsOrigins: () => configNow().httpCorsOrigins,
    onFault: (fault, request) => log.error({ err: fault, ...request }, "A request failed"),
    onResponse: (observation) => reports.httpRequest(observation),
  });
}
