/**
 * The copies of a stream, from what each NATS server says about it. One server is not enough: one
 * that is cut off answers nothing, or still takes itself for the stream's leader and reports the
 * healthy servers as missing. So an answer counts only if most of the servers give it.
 */
import { jetstreamManager } from "@nats-io/jetstream";
import type { ClusterInfo, PeerInfo } from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/transport-node";
import { isStreamMissing } from "../log/jetstream/ensure-stream.ts";
import type { StreamCopies, StreamCopy } from "./broker-findings.ts";

/** The servers of a stream answer its leader once a second. */
const SILENT_NS = 2_500_000_000;
/** Under load, a healthy copy lacks the messages that are on their way. */
const LAG_MAX = 8;

/** Undefined: the server does not answer, or knows no leader of the stream. */
export type StreamView = StreamCopies | undefined;

/** What the server of this connection says. */
export async function readStreamView(
  connection: NatsConnection,
  stream: string,
  timeout: number,
): Promise<StreamView> {
  const manager = await jetstreamManager(connection, { timeout, checkAPI: false });
  const info = await manager.streams.info(stream).catch(isStreamMissing);
  if (info === true) return { stream, wanted: 0, isMissing: true, copies: [] };
  if (info === false) return undefined;
  const { config, cluster, state } = info;
  // A server without a cluster names no leader.
  const sole = config.num_replicas === 1 ? connection.info?.server_name : undefined;
  const leader = cluster?.leader ?? sole;
  if (!leader) return undefined;
  const others = (cluster?.replicas ?? []).map(copyOf);
  const first: StreamCopy = { server: leader, state: "current", lastSequence: state.last_seq };
  const bytesMax = config.max_bytes > 0 ? config.max_bytes : undefined;
  return { stream, wanted: config.num_replicas, bytesMax, copies: [first, ...others] };
}

function copyOf(peer: PeerInfo): StreamCopy {
  const isCurrent = peer.current || (isHeard(peer) && (peer.lag ?? 0) <= LAG_MAX);
  return { server: peer.name, state: peer.offline ? "offline" : isCurrent ? "current" : "behind" };
}

/** A leader that is cut off goes on answering for up to 20 s, although it can store nothing. */
export function hasQuorum({ replicas = [] }: ClusterInfo = {}): boolean {
  return 2 * (1 + replicas.filter(isHeard).length) > 1 + replicas.length;
}

/** `active` is 0 for a server that has never answered. */
function isHeard({ active }: PeerInfo): boolean {
  return active > 0 && active < SILENT_NS;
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
