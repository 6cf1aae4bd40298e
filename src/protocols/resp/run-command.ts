/**
 * Runs a command that may be done, alone or from the queue of MULTI, with what belongs to all of
 * them: counting it, showing it to MONITOR, remembering what a client caches. Each of these costs
 * next to nothing while nobody uses it.
 */
import { keysMissed, tellMissed } from "./missed-keys.ts";
import type { CountedCommand, RespClient, SentCommand } from "./command.ts";
import type { ReplyWriter } from "./reply-writer.ts";

/** Of the fast commands that arrive together one in so many is timed, beside the first. */
export const TIMED_EVERY = 16;

export function runCommand(
  client: RespClient,
  command: CountedCommand,
  reply: ReplyWriter,
): void | Promise<void> {
  const { spec, args, run } = command;
  const tellsMisses = client.server.engine.keyspaceEvents.tellsMisses && run === undefined;
  const missed = tellsMisses ? keysMissed(client, spec, args) : undefined;
  let done: void | Promise<void>;
  try {
    done = run === undefined ? spec.handler(client, args, reply) : run();
  } catch (error) {
    failed(client, command);
    throw error;
  }
  if (missed !== undefined) tellMissed(client, missed);
  if (done === undefined) return ended(client, command);
  return done.then(
    () => ended(client, command),
    (error: unknown) => {
      failed(client, command);
      throw error;
    },
  );
}

function ended(client: RespClient, command: CountedCommand): void {
  const { counts } = command;
  counts.called();
  client.ran = counts;
  client.tracking?.ran(command.spec, command.args);
  const { monitors } = client.server.clients;
  if (!monitors.isOn) return;
  const address = command.isOfScript ? "lua" : client.remoteAddress;
  monitors.tell(address, command, client.session.namespaceName);
}

function failed(client: RespClient, command: CountedCommand): void {
  command.counts.failed++;
  ended(client, command);
}

/**
 * Notes how long the command took that ran last, if one did: EXEC is not slow, but what it does.
 */
export function noteTime(client: RespClient, command: SentCommand, ms: number): void {
  const {
    ran,
    server: { clients },
  } = client;
  if (ran === undefined) return;
  client.ran = undefined;
  ran.took(ms, clients.stats.keepsHistograms);
  const { name, spec, args } = command;
  if (spec.name === "exec") return;
  if (clients.slowLog.isSlow(ms)) clients.slowLog.add(ms, () => [name, ...args], client);
  if (clients.latency.thresholdMs === 0) return;
  clients.latency.add(spec.flags.includes("fast") ? "fast-command" : "command", ms);
}
