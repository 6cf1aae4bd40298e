/**
 * Finds the shard that owns each hash slot of a benchmarked server, and waits for slot moves to
 * finish.
 */
import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { hashSlotOfKey } from "../../base/crc16.ts";
import { CronosError } from "../../base/errors.ts";
import type { ShardingStatus } from "../../sharding/shard-admin-service.ts";
import { fetchShardsStatus } from "../cluster/remote-shards.ts";
import { PipelinedRespClient } from "../transfer/pipelined-resp-client.ts";
import { parseRespAddress } from "./closed-loops.ts";
import type { BenchServerAddresses } from "./temporary-server.ts";

/**
 * The polling interval, which is also the maximum error in the measured duration of a hash slot
 * move.
 */
const POLL_MS = 50;
const SETTLE_TIMEOUT_MS = 60_000;

/** A row of CLUSTER SLOTS. */
type SlotsRow = readonly [first: number, last: number, owner: readonly [Buffer, number]];

/**
 * Waits until all shards are up and no slots are moving. A new multi-process server reports that it
 * is ready before its shards have received their slots.
 */
export async function waitForStableShards(
  server: BenchServerAddresses,
  msMax = SETTLE_TIMEOUT_MS,
): Promise<ShardingStatus> {
  for (const until = performance.now() + msMax; ; await sleep(POLL_MS)) {
    const status = await fetchShardsStatus(`http://${server.http}`);
    if (!status.isMoving && status.shards.every(({ isUp }) => isUp)) return status;
    if (performance.now() < until) continue;
    const text = `The shards have not settled after ${Math.round(msMax / 1_000)} s`;
    throw new CronosError("UNAVAILABLE", `${text}: ${status.problem ?? "slots are still moving"}`);
  }
}

/** Returns a function that maps a key to the port of the shard that currently owns it. */
export async function fetchKeyToShardPortMapper(
  server: BenchServerAddresses,
): Promise<(key: string) => number> {
  const link = await PipelinedRespClient.open(parseRespAddress(server.resp));
  const reply = await link.request(["CLUSTER", "SLOTS"]).finally(() => link.close());
  const rows = reply as readonly SlotsRow[];
  return (key) => {
    const slot = hashSlotOfKey(Buffer.from(key));
    const port = rows.find(([first, last]) => slot >= first && slot <= last)?.[2][1];
    if (port === undefined) throw new CronosError("UNAVAILABLE", `No shard has slot ${slot}`);
    return port;
  };
}
