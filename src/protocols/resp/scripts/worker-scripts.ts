/**
 * Lets the scripts of a queue library's worker write to a full namespace. Such a worker takes a job
 * with one script, and stores its progress, logs and result with others, which only add data. They
 * differ from a producer's scripts in their connection: a script of it has taken from a queue.
 *
 * A connection stays a worker's until it is reset, because a job may run for hours.
 */
import type { CommandSpec, RespClient } from "../command.ts";

const taking: ReadonlySet<string> = new Set(
  `lpop rpop lmpop lmove rpoplpush spop zpopmin zpopmax zmpop xreadgroup xclaim xautoclaim`.split(
    " ",
  ),
);
const finishing: ReadonlySet<string> = new Set(["lrem", "srem", "zrem", "xack", "xdel"]);
/** What a script that takes or finishes a job may add. The ceilings of overdraft.ts still apply. */
const RESULT_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Call this before each write of a script. Scripts that take or finish a job get the higher
 * ceiling, so a queue still drains after a producer on the same connection has reached the lower one.
 */
export function declareWorkerCommand(client: RespClient, { name, flags }: CommandSpec): void {
  const { session } = client;
  const takes = taking.has(name);
  if (takes) becomeWorker(client, session.namespaceName);
  if (client.workerNamespace !== session.namespaceName || !flags.includes("write")) return;
  session.write((tx) => tx.consume(takes || finishing.has(name) ? RESULT_BYTES_MAX : 0));
}

/** Also notifies the client's own process, because the next script may run on another shard. */
export function becomeWorker(client: RespClient, namespace: string): void {
  if (client.workerNamespace === namespace) return;
  client.workerNamespace = namespace;
  client.router?.clientStateChanged?.();
  client.connection.becameWorker?.(namespace);
}
