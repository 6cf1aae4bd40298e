/**
 * Runs the server as a process. It prints one JSON line on stdout when ready, logs to stderr,
 * handles signals and chooses the exit status.
 *
 *   SIGTERM, SIGINT   finish the requests in progress, make everything durable, exit 0
 *   a second signal   exit immediately; acknowledged writes are still durable
 *   SIGHUP            at a terminal, stop as for SIGTERM; otherwise reload the settings and the
 *                     certificate
 *   uncaught error    log it and exit 1, because a server in an unknown state must not write
 */
import { pino } from "pino";
import type { Logger } from "pino";
import { CronosError, isCronosError, toCronosError } from "../base/errors.ts";
import { CertificateReloader } from "./certificate-reloader.ts";
import type { SettingValues } from "./config/declaration.ts";
import { listenerNames, parseListenAddress } from "./config/listen-address.ts";
import { writeReadyFile } from "./config/ready-file.ts";
import { settingsAfterDetach, buildServerConfig } from "./config/server-config.ts";
import type { ServerConfig, TlsFiles } from "./config/server-config.ts";
import { exitCodes, exitCodeForStartupError } from "./exit-codes.ts";
import { waitForShutdownSignal } from "./shutdown-signal.ts";
import type { ShutdownSignal } from "./shutdown-signal.ts";
import { notifySystemdReady } from "./notify-systemd-ready.ts";
import { HealthProbePort } from "./health-probe-port.ts";
import { ReloadableSettings } from "./reloadable-settings.ts";
import { Server } from "./server.ts";
import type { ServerReadyAnnouncement, ServerDependencies } from "./server.ts";
import { backupLogOf } from "./server-continuous-backup.ts";
import { redirectConsoleToLog, redirectWarningsToLog } from "./redirect-console.ts";
import { formatLogForTerminal } from "./terminal-log.ts";
import { startTracing } from "./tracing/start-tracing.ts";
import { webConsoleUrl } from "./web-settings.ts";
import { memoryBudgetBytes } from "../engine/common/memory-budget.ts";
import { listNonMetaShards, isShardedNode } from "../engine/layout/directories.ts";
import { currentPlatform } from "../ports/platform.ts";
import { processMemory } from "../ports/memory-gauge.ts";
import { RealDisk } from "../ports/real-disk.ts";

const stderrDescriptor = 2;
const replicasIgnored = "--replicas has no effect without --processes: every node stores shard 0";

export interface RunServerOptions {
  readonly values: SettingValues;
  /** Reads the settings again, for a reload. */
  readonly read: () => SettingValues;
  /** Warnings to log once the logger is ready, for example about unused settings. */
  readonly warnings: readonly string[];
  readonly parts: Omit<ServerDependencies, "log">;
  /** Called after the ready line has been printed. */
  readonly onReady?: (line: ServerReadyAnnouncement, consoleUrl: string | undefined) => void;
}

/**
 * Runs the server until a shutdown signal, and resolves with the exit status. Errors are written to
 * stderr. Rejects with INVALID_ARGUMENT for conflicting settings.
 */
export async function runServer(options: RunServerOptions): Promise<number> {
  const { values, read, warnings, parts } = options;
  const config = buildServerConfig(values);
  if (listenerNames.every((name) => config[name] === undefined)) {
    const text = "Every address is off: the server would be unreachable";
    return reportStartError(new CronosError("INVALID_ARGUMENT", text));
  }
  processMemory.limitTo(memoryBudgetBytes(config.engine));
  const log = createLogger(config.logLevel);
  exitOnUncaught(log);
  redirectConsoleToLog(log);
  redirectWarningsToLog(log);
  for (const warning of warnings) log.warn(warning);
  let tls: CertificateReloader | undefined;
  const reloadTls = (files: TlsFiles): void => tls?.reload(files);
  const settings = new ReloadableSettings(values, { read, reloadTls, log });
  settings.onChange(({ logLevel }) => void (log.level = logLevel));
  let server: RunningServer | ShutdownSignal | undefined;
  const signalled = endSignal(() => {
    if (typeof server === "object" && server.reload !== undefined) server.reload();
    else reloadOnSignal(settings);
  });
  const tracing = await startTracing(config.engine.nodeId, { clock: parts.clock, log });
  const responder = { prefix: config.httpPrefix, clock: parts.clock };
  let http: string | null = null;
  const onReady = (line: ServerReadyAnnouncement): void => {
    http = line.http;
    announceReady(log, values, line);
    options.onReady?.(line, webConsoleUrl(config, line.http));
  };
  try {
    tls = config.tls && new CertificateReloader(config.tls, { clock: parts.clock, log });
    const probes = new HealthProbePort(config.http, { ...responder, tls, phase: "starting" });
    const starting = start(values, { ...parts, log, tls, settings, probes }, (line) => {
      probes.ready();
      onReady(line);
    });
    server = await Promise.race([starting, signalled]);
  } catch (error) {
    return reportStartError(error);
  }
  if (typeof server === "string") {
    // Exit without waiting for the start, which may take long. No client has been served yet.
    log.info({ signal: server }, "Stopped before it was ready");
    return exitCodes.ok;
  }
  const signal = await signalled;
  log.info({ signal }, "Stopping");
  const address = parseListenAddress(http ?? "off");
  const probed = typeof address === "object" ? address : undefined;
  const probes = new HealthProbePort(probed, { ...responder, tls, phase: "stopping" });
  await server.stop();
  await probes.release();
  await tracing?.stop();
  log.info({}, "Stopped: everything that was acknowledged is on disk");
  if (signal === "SIGHUP" && currentPlatform().hasSignals) await endBySignal();
  return exitCodes.ok;
}

interface RunningServer {
  stop(): Promise<void>;
  /**
   * Reloads the settings in the shard processes. If omitted, this process reloads its own settings.
   */
  reload?(): void;
}

async function start(
  values: SettingValues,
  deps: ServerDependencies & {
    readonly tls: CertificateReloader | undefined;
    readonly probes: HealthProbePort;
  },
  onReady: (line: ServerReadyAnnouncement) => void,
): Promise<RunningServer> {
  const config = buildServerConfig(values);
  const { cluster, isDetached, processes, dataDir } = config;
  if (isDetached) {
    const { detachFromCluster: detach } = await import("./detach.ts");
    await detach(config, deps);
  }
  if (config.continuousBackup?.restoresIfEmpty === true) {
    const { restoreIfEmpty } = await import("../engine/backup/continuous/restore-target.ts");
    await restoreIfEmpty(dataDir, config.continuousBackup.target, backupLogOf(deps.log));
  }
  const disk = new RealDisk();
  const isSharded =
    (await listNonMetaShards(disk, dataDir)).length > 0 || (await isShardedNode(disk, dataDir));
  if (isSharded || (processes !== "last" && processes !== 1)) {
    const { Supervisor } = await import("./processes/supervisor.ts");
    await deps.probes.release();
    const own = { ...deps, values: settingsAfterDetach(values), certificate: deps.tls };
    const supervisor = new Supervisor(buildServerConfig(own.values), own);
    onReady(await supervisor.start());
    return supervisor;
  }
  if (cluster !== undefined && !isDetached) {
    if (typeof cluster.replicas === "number") deps.log.warn({}, replicasIgnored);
    const { ClusterServer } = await import("./cluster-server.ts");
    return ClusterServer.start({ config, cluster, parts: deps, onReady });
  }
  const server = await Server.start(config, deps);
  onReady(server.readyLine);
  return server;
}

function announceReady(log: Logger, values: SettingValues, line: ServerReadyAnnouncement): void {
  const config = buildServerConfig(values);
  const { dataDir } = config;
  const address = webConsoleUrl(config, line.http);
  if (address !== undefined) log.info({}, `The console is at ${address}`);
  const text = `${JSON.stringify(line)}\n`;
  const file = values["ready-file"];
  const warning = file === "off" ? undefined : writeReadyFile(file, text);
  if (warning !== undefined) log.warn(warning);
  process.stdout.write(text);
  void notifySystemdReady(process.env).then((problem) => problem && log.warn(problem));
  // A terminal already shows the ready line, so it is not logged again there.
  if (!(process.stdout.isTTY && process.stderr.isTTY)) log.info({ dataDir, ...line }, "Ready");
}

/** Prints a startup error as one plain line for a person to read, and returns the exit status. */
export function reportStartError(error: unknown): number {
  const { message } = toCronosError(error);
  process.stderr.write(`cronosdb: ${message.replaceAll(/\s*\n\s*/g, " ")}\n`);
  return exitCodeForStartupError(error);
}

export function createLogger(level: ServerConfig["logLevel"]): Logger {
  const destination = pino.destination({ fd: stderrDescriptor, sync: true });
  // Ignore write errors, for example after the terminal has closed.
  destination.on("error", () => {});
  if (!process.stderr.isTTY) return pino({ level }, destination);
  return pino({ level }, { write: (line) => destination.write(formatLogForTerminal(line)) });
}

export function reloadOnSignal(settings: ReloadableSettings): void {
  try {
    settings.reload();
  } catch (error) {
    // reload() has already logged the error, and a signal has no caller to report it to.
    if (!isCronosError(error)) throw error;
  }
}

/** Resolves with the first shutdown signal. Without a terminal, SIGHUP calls `hangUp` instead. */
function endSignal(hangUp: () => void): Promise<ShutdownSignal> {
  const signals: ShutdownSignal[] = ["SIGTERM", "SIGINT"];
  if (process.stdout.isTTY || process.stderr.isTTY) signals.push("SIGHUP");
  else process.on("SIGHUP", hangUp);
  return waitForShutdownSignal(signals);
}

/** Exits through SIGHUP, because Node's normal exit aborts if it cannot reset a closed terminal. */
function endBySignal(): Promise<never> {
  process.removeAllListeners("SIGHUP");
  process.kill(process.pid, "SIGHUP");
  return new Promise(() => {});
}

export function exitOnUncaught(log: Logger): void {
  const exit = (error: unknown): void => {
    log.fatal({ err: error }, "Uncaught error: the server stops");
    process.exit(exitCodes.fault);
  };
  process.on("uncaughtException", exit);
  process.on("unhandledRejection", exit);
}
