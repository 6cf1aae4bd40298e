/**
 * Implements `open(path, { listen })`, which runs a server in the application's process. Unlike
 * run-server.ts, it leaves signals, output and the exit status to the application.
 */
import { inspect } from "node:util";
import { must } from "../base/assert.ts";
import { CronosError, isCronosError } from "../base/errors.ts";
import { invalidArgumentError } from "../base/invalid-argument.ts";
import type { EngineMetrics } from "../engine/common/metrics.ts";
import type { Engine } from "../engine/engine.ts";
import type { ListenAddresses } from "../engine/open/listen-options.ts";
import { resolveMetricsAndWarn, settingsOf } from "../engine/open/open.ts";
import type { OpenOptions } from "../engine/open/open.ts";
import { RealClock } from "../ports/real-clock.ts";
import { detachFromTrace } from "../ports/tracing.ts";
import { openEmbedded } from "../sharding/open-embedded.ts";
import { isLoopback } from "./config/listen-address.ts";
import {
  embeddedListenerNames,
  configFromListenOptions,
  replaceFlagsWithOptionNames,
} from "./config/listen-config.ts";
import type { ServerConfig } from "./config/server-config.ts";
import { consoleFolder } from "./console-folder.ts";
import { listenerStarters } from "./listeners.ts";
import { Server } from "./server.ts";
import type { ServerLog, ServerDependencies } from "./server.ts";

export interface ListeningEngine {
  /** The open database. Closing it also closes the listeners. */
  readonly engine: Engine;
  readonly addresses: ListenAddresses;
}

export async function openWithListeners(
  path: string,
  options: OpenOptions,
): Promise<ListeningEngine> {
  checkClock(path, options);
  const settings = settingsOf(options);
  const config = {
    ...configFromListenOptions(must(options.listen)),
    dataDir: path,
    engine: settings,
  };
  const { metrics, warn } = resolveMetricsAndWarn(options);
  let opened: Engine | undefined;
  const deps: ServerDependencies = {
    clock: new RealClock(),
    log: logTo(warn),
    listeners: listenerStarters,
    consoleFolder,
    isEmbedded: true,
    openEngine: async (_config, reports) => {
      opened = await openEmbedded(path, { ...options, metrics: both(reports.metrics, metrics) });
      return opened;
    },
  };
  const server = await detachFromTrace(() => Server.start(config, deps))().catch(
    (error: unknown) => {
      throw libraryError(error);
    },
  );
  const engine = must(opened);
  engine.closeListeners = () => server.stopListening();
  warnOfLimitations(config, warn);
  const addresses = embeddedListenerNames.flatMap((name) => {
    const address = server.readyLine[name];
    return address === null ? [] : [[name, address] as const];
  });
  return { engine, addresses: Object.fromEntries(addresses) };
}

/**
 * Rejects a simulated clock, on which network timeouts, including close()'s, would never expire.
 */
function checkClock(path: string, { clock }: OpenOptions): void {
  const isReal = path === ":memory:" ? clock === "real" : clock !== "simulated";
  if (!isReal)
    throw invalidArgumentError("open() options.clock", clock, '"real" together with listen');
}

function warnOfLimitations(config: ServerConfig, warn: (message: string) => void): void {
  if (config.http !== undefined && consoleFolder === undefined) {
    warn("The console is not available inside a bundle: mark the package cronosdb as external");
  }
  if (config.respPassword === undefined) return;
  for (const name of embeddedListenerNames) {
    const address = config[name];
    if (address === undefined || isLoopback(address.host)) continue;
    warn(`Passwords are sent in plain text to listen.${name}: for TLS, use cronosdb serve`);
  }
}

function logTo(warn: (message: string) => void): ServerLog {
  const report = (details: object, text: string): void => {
    const suffix = Object.keys(details).length === 0 ? "" : `: ${inspect(details)}`;
    warn(replaceFlagsWithOptionNames(text) + suffix);
  };
  return { info: () => {}, warn: report, error: report };
}

function both(first: EngineMetrics, second: EngineMetrics): EngineMetrics {
  return {
    count(counter, by) {
      first.count(counter, by);
      second.count(counter, by);
    },
    observe(timing, durationMs, times) {
      first.observe(timing, durationMs, times);
      second.observe(timing, durationMs, times);
    },
  };
}

function libraryError(error: unknown): unknown {
  if (!isCronosError(error)) return error;
  const message = replaceFlagsWithOptionNames(error.message);
  if (message === error.message) return error;
  const name = embeddedListenerNames.find((each) => error.details?.["field"] === `${each}-addr`);
  const details = { ...error.details, ...(name && { field: `open() options.listen.${name}` }) };
  return new CronosError(error.code, message, { cause: error.cause, details });
}
