/** Implements the diagnostic commands MONITOR and LATENCY. */
import type { Clock } from "../../../ports/clock.ts";
import type { PerCommandCounters } from "../command-stats.ts";
import type { RespClient } from "../command.ts";
import type { LatencyMonitor, LatencySample } from "../latency-monitor.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { defineSubcommands } from "../subcommands.ts";
import type { SubcommandDefinitions } from "../subcommands.ts";
import { defineCommands } from "./arguments.ts";

/** The size of the output of LATENCY GRAPH, in characters. */
const GRAPH_ROWS = 4;
const GRAPH_COLUMNS = 80;

interface LatencySource {
  readonly latency: LatencyMonitor;
  readonly clock: Clock;
}

type Report = (source: LatencySource, args: readonly Buffer[], reply: ReplyWriter) => void;

/** The subcommands on events. With several processes, they run on the merged samples. */
export const latencyReports: Readonly<Record<string, Report>> = {
  "latency|latest": latest,
  "latency|history": history,
  "latency|reset": reset,
  "latency|graph": graph,
  "latency|doctor": doctor,
};

function reporting(report: Report) {
  const run = ({ server }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void =>
    report({ latency: server.clients.latency, clock: server.clock }, args, reply);
  return { route: "all", run } as const;
}

const latencySubcommands: SubcommandDefinitions = {
  latest: { arity: 2, summary: "Returns each event's latest sample", ...reporting(latest) },
  history: { arity: 3, summary: "Returns the samples of an event", ...reporting(history) },
  reset: { arity: -2, summary: "Resets events, all if none is named", ...reporting(reset) },
  graph: { arity: 3, summary: "Returns a latency graph for an event", ...reporting(graph) },
  doctor: { arity: 2, summary: "Returns a latency analysis report", ...reporting(doctor) },
  histogram: {
    route: "all",
    arity: -2,
    summary: "Returns latency histograms of commands",
    run: histogram,
  },
};

export const diagnosticCommands = defineCommands(
  { group: "server" },
  {
    latency: {
      runsOnFollower: true,
      flags: ["admin", "noscript", "loading", "stale"],
      since: "2.8.13",
      summary: "Reports the latency of commands and events",
      ...defineSubcommands("latency", latencySubcommands),
    },
    monitor: {
      route: "shared",
      arity: 1,
      flags: ["admin", "noscript", "loading", "stale"],
      since: "1.0.0",
      summary: "Streams every executed command, until RESET or QUIT",
      run: (client, _args, reply) => {
        client.server.clients.monitors.add(client);
        reply.ok();
      },
    },
  },
);

function latest({ latency }: LatencySource, _args: readonly Buffer[], reply: ReplyWriter): void {
  reply.value(
    latency.names.map((name) => {
      const last = latency.history(name).at(-1);
      return [name, last?.at ?? 0, last?.ms ?? 0, latency.longestMs(name)];
    }),
  );
}

function history({ latency }: LatencySource, [name]: readonly Buffer[], reply: ReplyWriter): void {
  const samples = latency.history(String(name));
  reply.value(samples.map(({ at, ms }) => [at, ms]));
}

function reset({ latency }: LatencySource, args: readonly Buffer[], reply: ReplyWriter): void {
  const names = args.length === 0 ? latency.names : args.map(String);
  reply.integer(names.filter((name) => latency.reset(name)).length);
}

function doctor({ latency }: LatencySource, _args: readonly Buffer[], reply: ReplyWriter): void {
  if (latency.thresholdMs === 0) {
    reply.verbatim("No events recorded: use CONFIG SET latency-monitor-threshold <milliseconds>.");
    return;
  }
  const lines = latency.names.map((name) => {
    const seconds = latency.history(name).length;
    return `${name}: slow in ${seconds} s, at most ${latency.longestMs(name)} ms`;
  });
  const none = `Nothing took ${latency.thresholdMs} ms or more.`;
  reply.verbatim(lines.length === 0 ? none : [...lines, "SLOWLOG GET shows commands."].join("\n"));
}

function graph(
  { latency, clock }: LatencySource,
  [word]: readonly Buffer[],
  reply: ReplyWriter,
): void {
  const name = String(word);
  const samples = latency.history(name).slice(-GRAPH_COLUMNS);
  if (samples.length === 0) throw new ReplyError(`ERR No samples available for event '${name}'`);
  const all = samples.map(({ ms }) => ms);
  const range = `high ${Math.max(...all)} ms, low ${Math.min(...all)} ms`;
  const title = `${name} - ${range} (all time high ${latency.longestMs(name)} ms)`;
  const line = "-".repeat(GRAPH_COLUMNS);
  reply.verbatim(`${title}\n${line}\n${drawGraph(samples, clock.now() / 1_000)}`);
}

/** Draws a bar for each sample, with the sample's age written vertically below it. */
function drawGraph(samples: readonly LatencySample[], now: number): string {
  const high = Math.max(...samples.map(({ ms }) => ms), 1);
  const columns = samples.map(({ at, ms }) => {
    const height = Math.max(1, Math.round((ms / high) * GRAPH_ROWS));
    const bar = "#".padEnd(height, "|").padStart(GRAPH_ROWS);
    return `${bar} ${age(Math.max(0, Math.floor(now - at)))}`;
  });
  const rows = Math.max(...columns.map(({ length }) => length));
  const lines = Array.from({ length: rows }, (_, row) => {
    return columns
      .map((column) => column[row] ?? " ")
      .join("")
      .trimEnd();
  });
  return `${lines.join("\n")}\n`;
}

function age(seconds: number): string {
  if (seconds < 60) return `${seconds}s`;
  if (seconds < 3_600) return `${Math.floor(seconds / 60)}m`;
  return seconds < 86_400 ? `${Math.floor(seconds / 3_600)}h` : `${Math.floor(seconds / 86_400)}d`;
}

/**
 * Replies with the histograms of the given commands and their subcommands. Ignores unknown names.
 */
function histogram({ server }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const names = args.map((name) => String(name).toLowerCase());
  const isWanted = ({ name, hasTimes }: PerCommandCounters): boolean => {
    const [command = "", second] = name.toLowerCase().split("|");
    const all = second === undefined ? [command] : [command, `${command}|${second}`];
    return hasTimes && (names.length === 0 || names.some((wanted) => all.includes(wanted)));
  };
  const found = server.clients.stats.commands.filter(isWanted);
  reply.map(found.length);
  for (const counts of found) {
    reply.text(counts.name.toLowerCase());
    reply.value({ calls: counts.calls, histogram_usec: new Map(counts.histogram) });
  }
}
