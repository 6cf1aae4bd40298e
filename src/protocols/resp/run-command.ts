/**
 * Runs a command that has passed its checks, directly or from a MULTI queue. It also updates
 * statistics, MONITOR and client tracking, which cost almost nothing while they are unused.
 */
import { ClientWork } from "../client-work.ts";
import { findMissingKeys, notifyKeyMisses } from "./missed-keys.ts";
import type { CommandWithStats, RespClient, ParsedCommand } from "./command.ts";
import type { ReplyWriter } from "./reply-writer.ts";

/** The sampling interval for timing fast commands. The first command of a chunk is always timed. */
export const COMMANDS_PER_TIMING_SAMPLE = 16;

export function runCommand(
  client: RespClient,
  command: CommandWithStats,
  reply: ReplyWriter,
): void | Promise<void> {
  const { spec, args, run } = command;
  // A script or EXEC may have waited for a lock, a flush or another shard since it was admitted.
  const { scheduler } = client.server;
  if (scheduler.isUnnamed) scheduler.enter(new ClientWork(client));
  const notifiesMisses = client.server.engine.keyspaceEvents.publishesMisses && run === undefined;
  const missed = notifiesMisses ? findMissingKeys(client, spec, args) : undefined;
  client.tracking?.beforeCommand(command);
  let done: void | Promise<void>;
  try {
    done = run === undefined ? spec.handler(client, args, reply) : run();
  } catch (error) {
    failed(client, command);
    throw error;
  }
  if (missed !== undefined) notifyKeyMisses(client, missed);
  if (done === undefined) return ended(client, command);
  // A paused read returns the values of this tick, so later changes must invalidate them.
  const isPausedRead = spec.flags.includes("readonly") && !spec.flags.includes("blocking");
  const endTracking = isPausedRead ? client.tracking?.willRun([command]) : undefined;
  const settled = done.then(
    () => ended(client, command),
    (error: unknown) => {
      failed(client, command);
      throw error;
    },
  );
  return endTracking === undefined ? settled : settled.finally(endTracking);
}

function ended(client: RespClient, command: CommandWithStats): void {
  const { counts } = command;
  counts.recordCall();
  client.ran = counts;
  client.tracking?.afterCommand(command.spec, command.args);
  const { monitors } = client.server.clients;
  if (!monitors.isOn) return;
  const address = command.isOfScript ? "lua" : client.remoteAddress;
  monitors.reportCommand(address, command, client.session.namespaceName);
}

function failed(client: RespClient, command: CommandWithStats): void {
  command.counts.failed++;
  ended(client, command);
}

/**
 * Records the duration of the last command, if one ran. EXEC stays out of the slow log, because its
 * commands are logged individually.
 */
export function recordCommandDuration(
  client: RespClient,
  command: ParsedCommand,
  ms: number,
): void {
  const {
    ran,
    server: { clients },
  } = client;
  if (ran === undefined) return;
  client.ran = undefined;
  ran.recordDuration(ms, clients.stats.keepsHistograms);
  const { name, spec, args } = command;
  if (spec.name === "exec") return;
  // Spreading the arguments of a large command would take many times as long.
  if (clients.slowLog.isSlow(ms)) clients.slowLog.add(ms, () => [name].concat(args), client);
  if (clients.latency.thresholdMs === 0) return;
  clients.latency.add(spec.flags.includes("fast") ? "fast-command" : "command", ms);
}
