/** Starts the listener of each protocol. A protocol's code is loaded only if it is enabled. */
import { must } from "../base/assert.ts";
import { withoutUndefined } from "../base/without-undefined.ts";
import { RealRandom } from "../ports/real-random.ts";
import type { FinishedCallMetrics } from "../protocols/grpc/services/call-tracking.ts";
import type { HttpOptions } from "../protocols/http/http-server.ts";
import type { HttpBackend } from "../protocols/http/route.ts";
import type { RespListener } from "../protocols/resp/listen.ts";
import { formatListenAddress, parseListenAddress } from "./config/listen-address.ts";
import type { ListenAddress, ListenerName } from "./config/listen-address.ts";
import { listenLazily } from "./listen-lazily.ts";
import { listenForMongo } from "./listen-mongo.ts";
import type { ListenerDependencies, RunningListener, ListenerStarter } from "./server.ts";
import type { ConnectionlessCommandRunner } from "../protocols/resp/connectionless-command-runner.ts";
import type { RespServerOptions } from "../protocols/resp/resp-server.ts";
import { createWebSettings } from "./web-settings.ts";
import { createDroppedSamplesReporter } from "./dropped-samples.ts";
import { describeMemoryBudget } from "./memory-status.ts";

export const listenerStarters: Readonly<Record<ListenerName, ListenerStarter>> = {
  grpc: startGrpc,
  http: startHttpOfRole,
  resp: startResp,
  udp: startUdp,
  admin: startAdmin,
  mongo: startMongo,
};

/** Statuses that are not the caller's fault. */
const grpcFaults: ReadonlySet<string> = new Set(["INTERNAL", "DATA_LOSS", "UNKNOWN"]);

export function createGrpcCallObserver(
  log: ListenerDependencies["log"],
  count: (call: FinishedCallMetrics) => void,
) {
  return (call: FinishedCallMetrics): void => {
    count(call);
    if (grpcFaults.has(call.code)) log.error(call, "A call failed");
  };
}

async function startGrpc(
  address: ListenAddress,
  { engine, clock, metrics, log, clients, tls, openPort, leader }: ListenerDependencies,
): Promise<RunningListener> {
  const { listenGrpc } = await import("../protocols/grpc/listen.ts");
  const listener = await listenGrpc({
    engine,
    clock,
    clients,
    tls,
    openPort,
    leader,
    address: formatListenAddress(address),
    onCall: createGrpcCallObserver(log, (call) => metrics.grpcCall(call)),
  });
  const bound = parseListenAddress(listener.address);
  return {
    address: bound === undefined || bound === "off" ? address : bound,
    connections: listener.connections,
    async close() {
      await listener.drain();
      await listener.close();
    },
  };
}

function startHttpOfRole(
  address: ListenAddress,
  context: ListenerDependencies,
): Promise<RunningListener> {
  const { openPort: port, isRoleChange = false } = context;
  if (port === undefined || !isRoleChange) return startHttp(address, context);
  return listenLazily(address, port, (openPort) => startHttp(address, { ...context, openPort }));
}

async function startHttp(
  address: ListenAddress,
  context: ListenerDependencies,
): Promise<RunningListener> {
  const [{ routes }, { influxWriteRoutes }, { influxQueryRoutes }] = await Promise.all([
    import("../protocols/http/routes.ts"),
    import("../protocols/http/influx/write-routes.ts"),
    import("../protocols/http/influx/query-routes.ts"),
  ]);
  const { seriesWrites: writes, queries, seriesAccess: access } = context.engine;
  const influxRoutes = [...influxWriteRoutes, ...influxQueryRoutes];
  if (writes === undefined || queries === undefined || access === undefined) {
    return listen({ routes }, address, context);
  }
  const { seriesWork } = context.engine;
  const open = seriesWork?.streams.open.bind(seriesWork.streams);
  const streams = open && { streams: { open, clock: context.clock } };
  const { requests } = context;
  const served = { writes, queries, access, requests, limits: context.engine.limits, ...streams };
  const onDropped = createDroppedSamplesReporter({
    clock: context.clock,
    warn: (message) => context.log.warn({}, message),
    count: (dropped) => context.metrics.samplesDropped(dropped),
  });
  const influx = { routes: influxRoutes, backend: { ...served, onDropped } };
  return listen({ routes, influx }, address, context);
}

async function startResp(
  address: ListenAddress,
  context: ListenerDependencies,
): Promise<RunningListener> {
  const { commandTable } = await import("../protocols/resp/commands.ts");
  const listener = await listenCommands(address, context, { table: commandTable });
  const { clients } = context;
  context.metrics.observeResp(() => ({ clients: clients.countOf("resp"), ...clients.counts }));
  return started(listener);
}

/** Starts the admin listener, which serves only the administrative RESP commands. */
async function startAdmin(
  address: ListenAddress,
  context: ListenerDependencies,
): Promise<RunningListener> {
  const { adminCommandTable, commandTable } = await import("../protocols/resp/commands.ts");
  // Limits do not apply here, so that operators can connect even if the limits are misconfigured.
  const commands = { table: adminCommandTable, allCommands: commandTable, limits: undefined };
  return started(await listenCommands(address, context, commands));
}

function started({
  host,
  port,
  close,
  connections,
}: Omit<RespListener, "server">): RunningListener {
  return { address: { host, port }, close, connections };
}

async function listenCommands(
  address: ListenAddress,
  context: ListenerDependencies,
  commands: Pick<RespServerOptions, "table" | "allCommands" | "limits">,
): Promise<RespListener> {
  const { tls, openPort, leader, staleReads } = context;
  const { listenResp } = await import("../protocols/resp/listen.ts");
  const port = { ...address, tls, openPort, leader, staleReads };
  return listenResp({ ...port, ...respServerOptions(context), ...commands });
}

type CommandContext = Pick<ListenerDependencies, "engine" | "clock" | "log" | "clients"> &
  Pick<ListenerDependencies, "config" | "configNow" | "cluster" | "routing"> & {
    readonly metrics?: Pick<ListenerDependencies["metrics"], "recordRespLatency">;
  };

export function respServerOptions(context: CommandContext): Omit<RespServerOptions, "table"> {
  const { engine, clock, log, config, clients, metrics, cluster, routing } = context;
  return {
    cluster,
    routing,
    engine,
    clock,
    clients,
    limits: engine.limits,
    onAnswered: (durationMs, count) => metrics?.recordRespLatency(durationMs, count),
    nodeName: config.engine.nodeId,
    documentForm: () => context.configNow().respDocuments,
    memoryBytes: () => process.memoryUsage.rss(),
    memoryBudget: () => describeMemoryBudget(engine, config.engine),
    cpuUsage: () => process.cpuUsage(),
    onFault: (fault, command) => log.error({ err: fault, command }, "A command failed"),
  };
}

async function loadCommands(context: ListenerDependencies): Promise<ConnectionlessCommandRunner> {
  const [lone, { commandTable: table }] = await Promise.all([
    import("../protocols/resp/connectionless-command-runner.ts"),
    import("../protocols/resp/commands.ts"),
  ]);
  return new lone.ConnectionlessCommandRunner({ ...respServerOptions(context), table });
}

async function startMongo(
  address: ListenAddress,
  context: ListenerDependencies,
): Promise<RunningListener> {
  const { metrics, clients } = context;
  metrics.observeMongo(() => clients.countOf("mongo"));
  const onAnswered = (durationMs: number): void => metrics.recordMongoLatency(durationMs);
  return started(await listenForMongo(address, { ...context, onAnswered }));
}

async function startUdp(
  { host, port }: ListenAddress,
  { engine, clock, log, metrics, configNow }: ListenerDependencies,
): Promise<RunningListener> {
  const { UdpListener } = await import("../protocols/udp/listen.ts");
  const writes = must(engine.seriesWrites);
  const onDropped = (reason: string): void => log.warn({ reason }, "Points over UDP were dropped");
  const listener = await UdpListener.listen({
    host,
    port,
    writes,
    limits: engine.limits,
    clock,
    onDropped,
    get database() {
      return configNow().udpDatabase;
    },
    get precision() {
      return configNow().udpPrecision;
    },
  });
  metrics.observeUdp(() => listener.counts);
  return { address: { host, port: listener.port }, close: () => listener.close() };
}

async function listen(
  served: Pick<HttpOptions, "routes" | "influx">,
  address: ListenAddress,
  context: ListenerDependencies,
): Promise<RunningListener> {
  const [
    { listenHttp },
    { HttpDocumentService: HttpDocuments },
    { createLibraryDatabase: libraryDatabase },
  ] = await Promise.all([
    import("../protocols/http/http-server.ts"),
    import("../protocols/http/documents/http-document-service.ts"),
    import("../jobs/with-jobs.ts"),
  ]);
  const { engine, clock } = context;
  const documents = new HttpDocuments({ engine, clock, random: new RealRandom() });
  const library = engine.data && libraryDatabase(engine.data);
  const listener = await listenHttp({
    ...address,
    ...served,
    backend: { ...backend(context), documents, library },
    tls: context.tls,
    openPort: context.openPort,
    leader: context.leader,
    clients: context.clients,
    web: createWebSettings(context.configNow, context.consoleFolder),
    corsOrigins: () => context.configNow().httpCorsOrigins,
    onFault: (fault, request) => context.log.error({ err: fault, ...request }, "A request failed"),
    onResponse: (observation) => context.metrics.httpRequest(observation),
  });
  return started(listener);
}

function backend(context: ListenerDependencies): HttpBackend {
  const { engine, metrics, clock, notReady, cluster, transfer, brokers } = context;
  const { data } = engine;
  let commands: Promise<ConnectionlessCommandRunner> | undefined;
  return {
    commands: () => (commands ??= loadCommands(context)),
    monitors: engine.monitors,
    limits: engine.limits,
    server: context.control,
    shards: context.shards,
    queries: engine.queries?.registry,
    node: context.config.engine.nodeId,
    ...(data && { caches: () => data.namespaces }),
    namespaces: () => engine.namespaceNames?.() ?? [],
    webhooks: engine.webhooks,
    ...withoutUndefined({ cluster, brokers, transfer }),
    verify: context.verify,
    events: engine.events,
    eventsOf: (namespace) => engine.eventsOf(namespace),
    users: engine.users,
    ...withoutUndefined({ seriesKeys: engine.seriesKeys, seriesAccess: engine.seriesAccess }),
    encoded: engine.encoded,
    stats: engine,
    clock,
    notReady,
    closeReason: context.closeReason,
    backup: context.backup,
    compaction: engine.admin?.compaction,
    metrics: async () => {
      await context.others?.();
      return metrics.text(engine);
    },
  };
}
