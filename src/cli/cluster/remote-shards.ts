/** Inspects and changes the shards of a running database through its HTTP interface. */
import { CronosError, toCronosError } from "../../base/errors.ts";
import { sleep } from "../../ports/sleep.ts";
import type { ShardingStatus, ShardStatus } from "../../sharding/shard-admin-service.ts";
import type { Clock } from "../../ports/clock.ts";
import { formatSize } from "../../server/config/units.ts";
import { requestJson, formatTable } from "./remote-cluster.ts";

const POLL_MS = 300;
/**
 * How long the server may be unreachable. It does not respond during a failover of the meta shard.
 */
const SILENT_MS_MAX = 60_000;
/**
 * A problem is reported only after it has lasted this long, because a new process needs time to
 * start.
 */
const PROBLEM_MS = 10_000;

const SHOWN_HOMES_MAX = 8;

export type ShardAction = "add" | "drain" | "move" | "divide" | "rebalance" | "replicas";

export async function fetchShardsStatus(url: string): Promise<ShardingStatus> {
  return (await requestJson(url, "/api/v1/shards")) as ShardingStatus;
}

export async function requestShardAction(url: string, action: ShardAction, wanted: object) {
  const request = { method: "POST", body: action === "rebalance" ? undefined : wanted } as const;
  return (await requestJson(url, `/api/v1/shards/${action}`, request)) as ShardingStatus;
}

export interface MoveWaitOptions {
  readonly read: () => Promise<ShardingStatus>;
  readonly clock: Clock;
  /** Called with a description of any problem that blocks the movement of data between shards. */
  readonly tell: (problem: string) => void;
}

/** Resolves when no data is moving between shards and all shards are up. */
export async function waitForShardMoves({
  read,
  clock,
  tell,
}: MoveWaitOptions): Promise<ShardingStatus> {
  const alive = clock.keepAlive();
  let lastResponseAt = clock.monotonic();
  let fineAt = clock.monotonic();
  let lastReported = "";
  try {
    for (; ; await sleep(clock, POLL_MS)) {
      const status = await read().catch((error: unknown) => {
        if (clock.monotonic() - lastResponseAt < SILENT_MS_MAX) return undefined;
        const { message } = toCronosError(error);
        throw new CronosError("UNAVAILABLE", `The change is stored and continues. ${message}`);
      });
      if (status === undefined) continue;
      lastResponseAt = clock.monotonic();
      const down = status.shards.find(({ isUp }) => !isUp);
      if (!status.isMoving && down === undefined) return status;
      const problem = status.problem ?? (down && `Shard ${down.shard} is not running`);
      if (problem === undefined) fineAt = lastResponseAt;
      else if (problem !== lastReported && lastResponseAt - fineAt >= PROBLEM_MS)
        tell((lastReported = problem));
    }
  } finally {
    alive.cancel();
  }
}

/**
 * Waits for a topic or bucket to move. Release 0.2.0 does not store the request, so it is repeated
 * in case the server has restarted.
 */
export async function waitForTopicMove(
  waiting: MoveWaitOptions & { readonly again: () => Promise<ShardingStatus> },
): Promise<ShardingStatus> {
  for (;;) {
    const status = await waitForShardMoves(waiting);
    if (status.problem !== undefined) return status;
    const retriedStatus = await waiting.again();
    if (!retriedStatus.isMoving) return retriedStatus;
  }
}

/** Formats the status as a table with one line per shard. */
export function formatShardsStatus(status: ShardingStatus): string {
  const { shards, isMoving, problem, drainedNodes, replicas, zones = [] } = status;
  const hasNodes = shards.some(({ leader }) => leader !== undefined);
  const titles = ["SHARD", "STATE", "SLOTS", "KEYS", "TOPICS", "DISK", "LEADER", "FOLLOWERS"];
  const rows = [titles, ...shards.map(rowOf)].map((row) => (hasNodes ? row : row.slice(0, -2)));
  const zoneLabels = zones.map(({ node, zone }) => `${node} ${zone}`);
  const notes = [
    ...shards.flatMap(homeNote),
    ...(replicas === undefined ? [] : replicaNotes(shards, replicas)),
    ...(zones.length > 0 ? [`Zones: ${zoneLabels.join(", ")}`] : []),
    ...(drainedNodes.length > 0 ? [`Drained: ${drainedNodes.join(", ")}`] : []),
    ...(isMoving ? [problem === undefined ? "Moving" : `Move is blocked: ${problem}`] : []),
    ...shards.flatMap(({ shard, problems = [] }) => {
      return problems.map((text) => `Shard ${shard}: ${text}`);
    }),
  ];
  return [formatTable(rows), ...notes].join("\n");
}

function homeNote({ shard, namespaces = 0, homeOf = [] }: ShardStatus): string[] {
  const shown = homeOf.slice(0, SHOWN_HOMES_MAX);
  const more = namespaces > shown.length ? ` and ${namespaces - shown.length} more` : "";
  return namespaces === 0 ? [] : [`Shard ${shard} is the home of ${shown.join(", ")}${more}`];
}

function replicaNotes(shards: readonly ShardStatus[], replicas: number): string[] {
  const weak = shards.flatMap(({ shard, holders, behind = [] }) => {
    const current = (holders?.length ?? replicas) - behind.length;
    const cause = behind.length > 0 ? `${behind.join(", ")} down or catching up` : "too few nodes";
    return current < replicas ? `Shard ${shard} has ${current} of ${replicas}: ${cause}` : [];
  });
  return [`Replicas: ${replicas}`, ...weak];
}

function rowOf(status: ShardStatus): string[] {
  const { shard, isUp, slots, plannedSlots, keys, diskBytes, leader = "-", pinnedTo } = status;
  return [
    String(shard),
    !isUp ? "down" : status.notWritable === undefined ? "up" : "read-only",
    slots === plannedSlots ? String(slots) : `${slots} -> ${plannedSlots}`,
    String(keys ?? "-"),
    String(status.topics),
    diskBytes === undefined ? "-" : formatSize(Math.ceil(diskBytes / 2 ** 20) * 2 ** 20),
    pinnedTo === undefined ? leader : `${leader} (pinned to ${pinnedTo})`,
    status.followers.join(" ") || "-",
  ];
}
