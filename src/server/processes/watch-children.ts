/** Pings the shard processes, and kills unresponsive processes. */
import type { ServerDependencies } from "../server.ts";
import type { ShardChildProcess } from "./child.ts";

/** The numbers of missed pings after which a process is logged, and is killed. */
const REPORTED_PINGS = 5;
const FATAL_PINGS = 30;
const PING_MS = 1_000;

/**
 * Starts the ping loop. It counts pings rather than time, as the whole machine may have been
 * paused.
 */
export function startShardProcessWatchdog(
  children: ReadonlyMap<
    number,
    Pick<ShardChildProcess, "isReady" | "unanswered" | "ping" | "kill">
  >,
  deps: Pick<ServerDependencies, "clock" | "log">,
): void {
  const { clock, log } = deps;
  for (const [shard, child] of children) {
    if (!child.isReady) continue;
    const silent = `The process of shard ${shard} has not answered for ${child.unanswered} s`;
    if (child.unanswered === REPORTED_PINGS) log.warn({ shard }, silent);
    if (child.unanswered === FATAL_PINGS) {
      log.error({ shard }, `${silent}, and is being terminated`);
      child.kill();
    }
    child.ping();
  }
  clock.after(PING_MS, () => startShardProcessWatchdog(children, deps));
}
