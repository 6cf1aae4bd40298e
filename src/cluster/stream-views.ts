/**
 * The copies of a stream, from what each NATS server says about it. One server is not enough: one
 * that is cut off answers nothing, or still takes itself for the stream's leader and reports the
 * healthy servers as missing. So an answer counts only if most of the servers give it.
 */
import { jetstreamManager } from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/transport-node";
import type { StreamCopies, StreamCopy } from "./broker-findings.ts";

/** Undefined: the server does not answer, or knows no leader of the stream. */
export type StreamView = StreamCopies | undefined;

/** What the server of this connection says. */
export async function readStreamView(
  connection: NatsConnection,
  stream: string,
  timeout: number,
): Promise<StreamView> {
  const manager = await jetstreamManager(connection, { timeout, checkAPI: false });
  const info = await manager.streams.info(stream).catch(() => undefined);
  if (info === undefined) return undefined;
  const { config, cluster, state } = info;
  // A server without a cluster names no leader.
  const sole = config.num_replicas === 1 ? connection.info?.server_name : undefined;
  const leader = cluster?.leader ?? sole;
  if (!leader) return undefined;
  const others = (cluster?.replicas ?? []).map(({ name, current, offline = false }): StreamCopy => {
    return { server: name, state: offline ? "offline" : current ? "current" : "behind" };
  });
  const first: StreamCopy = { server: leader, state: "current", lastSequence: state.last_seq };
  const bytesMax = config.max_bytes > 0 ? config.max_bytes : undefined;
  return { stream, wanted: config.num_replicas, bytesMax, copies: [first, ...others] };
}

/** The view whose leader more than half of the servers name. */
export function agreedView(views: readonly StreamView[]): StreamView {
  return views.find((view) => {
    return views.filter((other) => haveSameLeader(view, other)).length > views.length / 2;
  });
}

export function haveSameLeader(a: StreamView, b: StreamView): boolean {
  return a !== undefined && b !== undefined && a.copies[0]?.server === b.copies[0]?.server;
}
