/**
 * Compares the CPU time of a command that is forwarded to another process with that of a command
 * that runs locally.
 *
 * The same commands are sent to the shard that owns their keys and to the other shard, so either
 * none or all are forwarded. The time is the total that INFO reports for all threads of both
 * processes. The supervisor does no work for an established connection.
 */
import { assert, must } from "../../base/assert.ts";
import type { RespCommand, PipelinedRespClient } from "../transfer/pipelined-resp-client.ts";
import {
  createPipelineSenders,
  parseRespAddress,
  runRequestLoops,
  withRespConnections,
} from "./closed-loops.ts";
import type { BenchTiming } from "./closed-loops.ts";
import type { BenchServerAddresses } from "./temporary-server.ts";
import { fetchKeyToShardPortMapper } from "./shard-layout.ts";
import { randomBenchKey, BENCH_KEY_COUNT, BENCH_HASH_TAGS, BENCH_VALUE } from "./shard-loads.ts";

const CLIENTS = 50;
export const FORWARDING_PIPELINE_DEPTH = 16;
/**
 * The number of rounds. Direct and forwarded runs alternate, so that background load affects both
 * equally.
 */
const ROUNDS = 5;
const ways = ["directUs", "forwardedUs"] as const;

/** The CPU time per command, in microseconds. */
export type CommandCpuCost = Readonly<Record<(typeof ways)[number], number>>;
/**
 * The costs of SET and GET. A cost is null if no CPU time was reported, which can happen in a short
 * run on a system with a coarse clock.
 */
export type ForwardingCost = Readonly<Record<"SET" | "GET", CommandCpuCost | null>>;

type Clients = Readonly<Record<keyof CommandCpuCost | "observer", readonly PipelinedRespClient[]>>;

/**
 * Measures the forwarding cost. The server must have two shards and no hash slot move in progress.
 */
export async function measureForwardingCost(
  server: BenchServerAddresses,
  timing: BenchTiming,
): Promise<ForwardingCost> {
  const shared = parseRespAddress(server.resp);
  const portOf = await fetchKeyToShardPortMapper(server);
  const [tag, otherTag] = BENCH_HASH_TAGS;
  assert(portOf(tag) !== portOf(otherTag), "The tags must be on two shards");
  const measure = async (clients: Clients): Promise<ForwardingCost> => {
    for (const link of ways.flatMap((way) => clients[way])) {
      await link.request(["SESSION.ATTRIBUTE", "SET", "routing", "server"]);
    }
    // Write all keys first, so that each GET finds a value however short the run is.
    const all = Array.from({ length: BENCH_KEY_COUNT }, (_, at) => [
      `${tag}key:${at}`,
      BENCH_VALUE,
    ]);
    await must(clients.directUs[0]).request(["MSET", ...all.flat()]);
    // Measure reads first, or they would be charged for the store's background work after writes.
    const GET = await costOf(clients, timing, () => ["GET", tag + randomBenchKey()]);
    return {
      SET: await costOf(clients, timing, () => ["SET", tag + randomBenchKey(), BENCH_VALUE]),
      GET,
    };
  };
  return withRespConnections(shared, 1, (observer) =>
    withRespConnections({ ...shared, port: portOf(tag) }, CLIENTS, (directUs) =>
      withRespConnections({ ...shared, port: portOf(otherTag) }, CLIENTS, (forwardedUs) =>
        measure({ observer, directUs, forwardedUs }),
      ),
    ),
  );
}

async function costOf(
  clients: Clients,
  timing: BenchTiming,
  command: () => RespCommand,
): Promise<CommandCpuCost | null> {
  const pipeline = (): RespCommand[] => Array.from({ length: FORWARDING_PIPELINE_DEPTH }, command);
  const run = (way: keyof CommandCpuCost, ms: number) =>
    runRequestLoops(ms, createPipelineSenders(clients[way], pipeline));
  const used = async () =>
    parseCpuMicros(String(await must(clients.observer[0]).request(["INFO", "cpu"])));
  for (const way of ways) await run(way, timing.warmUpMs / ways.length);
  const sums = { directUs: { us: 0, count: 0 }, forwardedUs: { us: 0, count: 0 } };
  for (let turn = 0; turn < ROUNDS; turn++) {
    for (const way of ways) {
      const before = await used();
      sums[way].count += await run(way, timing.durationMs / ROUNDS);
      sums[way].us += (await used()) - before;
    }
  }
  const [directUs = 0, forwardedUs = 0] = ways.map((way) => sums[way].us / sums[way].count);
  return directUs > 0 && forwardedUs > 0 ? { directUs, forwardedUs } : null;
}

/** Returns the CPU time in an INFO reply, in microseconds, or 0 if the reply has none. */
export function parseCpuMicros(info: string): number {
  const times = Array.from(info.matchAll(/^used_cpu_(?:sys|user):([\d.]+)/gm));
  return times.reduce((sum, [, seconds]) => sum + Number(seconds) * 1e6, 0);
}

export function formatCpuCost(cost: CommandCpuCost | null): string {
  if (cost === null) return "not available: this system reported no CPU time";
  const { directUs, forwardedUs } = cost;
  const ratio = (forwardedUs / directUs).toFixed(2);
  return `${directUs.toFixed(1)} µs direct, ${forwardedUs.toFixed(1)} µs forwarded (${ratio} ×)`;
}
