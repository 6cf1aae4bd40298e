/**
 * Determines the state of a stream's copies by asking every NATS server. A cut-off server either
 * does not respond, or still considers itself the stream's leader and reports the healthy servers
 * as missing. So a response counts only if a majority of the servers agree with it.
 */
import { jetstreamManager } from "@nats-io/jetstream";
import type { ClusterInfo, PeerInfo } from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/transport-node";
import { isStreamMissing } from "../log/jetstream/ensure-stream.ts";
import type { StreamReplicationStatus, StreamReplicaStatus } from "./broker-findings.ts";

/**
 * A NATS server counts as inactive if it has not answered the stream's leader for this long.
 * Healthy servers answer once a second.
 */
const SILENT_NS = 2_500_000_000;
/**
 * The number of messages by which a stream's copy may lag and still count as up to date, since some
 * are always in flight under load.
 */
const LAG_MAX = 8;

/** One server's view of a stream, or undefined if it does not respond or knows no stream leader. */
export type ReportedStreamState = StreamReplicationStatus | undefined;

/** Returns the stream's state according to the server of this connection. */
export async function readReportedStreamState(
  connection: NatsConnection,
  stream: string,
  timeout: number,
): Promise<ReportedStreamState> {
  const manager = await jetstreamManager(connection, { timeout, checkAPI: false });
  const info = await manager.streams.info(stream).catch(isStreamMissing);
  if (info === true) return { stream, wanted: 0, isMissing: true, copies: [] };
  if (info === false) return undefined;
  const { config, cluster, state } = info;
  // For a stream with one copy, fall back to the connected server, because a standalone server
  // reports no leader.
  const sole = config.num_replicas === 1 ? connection.info?.server_name : undefined;
  const leader = cluster?.leader ?? sole;
  if (!leader) return undefined;
  const others = (cluster?.replicas ?? []).map(copyOf);
  const first: StreamReplicaStatus = {
    server: leader,
    state: "current",
    lastSequence: state.last_seq,
  };
  const bytesMax = config.max_bytes > 0 ? config.max_bytes : undefined;
  return { stream, wanted: config.num_replicas, bytesMax, copies: [first, ...others] };
}

function copyOf(peer: PeerInfo): StreamReplicaStatus {
  const isCurrent = peer.current || (isActive(peer) && (peer.lag ?? 0) <= LAG_MAX);
  return { server: peer.name, state: peer.offline ? "offline" : isCurrent ? "current" : "behind" };
}

/**
 * Returns whether the stream's leader is in contact with a majority. A cut-off leader keeps
 * responding for up to 20 s, although it cannot store anything.
 */
export function hasQuorum({ replicas = [] }: ClusterInfo = {}): boolean {
  return 2 * (1 + replicas.filter(isActive).length) > 1 + replicas.length;
}

/**
 * Returns whether a server has recently answered the stream's leader. `active` is the time since
 * its last answer in ns, or 0 if it has never answered.
 */
function isActive({ active }: PeerInfo): boolean {
  return active > 0 && active < SILENT_NS;
}

/**
 * Returns a view whose stream leader is confirmed by more than half of the servers, if there is
 * one.
 */
export function findMajorityStreamState(
  views: readonly ReportedStreamState[],
): ReportedStreamState {
  return views.find((view) => {
    return views.filter((other) => haveSameLeader(view, other)).length > views.length / 2;
  });
}

export function haveSameLeader(a: ReportedStreamState, b: ReportedStreamState): boolean {
  return a !== undefined && b !== undefined && a.copies[0]?.server === b.copies[0]?.server;
}
