/**
 * Implements `cronosdb bench shards`, which compares servers with different numbers of shards on
 * this machine.
 */
import { formatTable } from "../cluster/remote-cluster.ts";
import type { BenchTiming } from "./closed-loops.ts";
import {
  FORWARDING_PIPELINE_DEPTH,
  measureForwardingCost,
  formatCpuCost,
} from "./forwarding-cost.ts";
import type { ForwardingCost } from "./forwarding-cost.ts";
import type { ShardBenchmarkName } from "./shard-benchmark-names.ts";
import { withTemporaryServer } from "./temporary-server.ts";
import type { BenchServerAddresses, TemporaryServerOptions } from "./temporary-server.ts";
import { waitForStableShards } from "./shard-layout.ts";
import { shardWorkloads } from "./shard-loads.ts";
import { formatMoveStatistics, measureShardMove } from "./shard-move.ts";
import type { ShardMoveStatistics } from "./shard-move.ts";

/** The operations per second of each workload, for one number of processes. */
export type ShardThroughput = { processes: number } & Partial<Record<ShardBenchmarkName, number>>;

export interface ShardComparisonOptions
  extends Omit<TemporaryServerOptions, "processes">, BenchTiming {
  readonly counts: readonly number[];
  readonly only: readonly ShardBenchmarkName[];
  readonly movedBytes: number;
  readonly progress: (line: string) => void;
}

export interface ShardComparisonResult {
  readonly throughput: readonly ShardThroughput[];
  readonly forwarding: ForwardingCost | undefined;
  readonly move: ShardMoveStatistics | undefined;
}

export async function benchmarkShardCounts(
  comparison: ShardComparisonOptions,
): Promise<ShardComparisonResult> {
  const { only, progress } = comparison;
  const loads = shardWorkloads.filter(({ name }) => only.includes(name));
  const served = <T>(
    processes: number,
    use: (server: BenchServerAddresses) => Promise<T>,
  ): Promise<T> => {
    return withTemporaryServer({ ...comparison, processes }, async (server) => {
      if (processes > 1) await waitForStableShards(server);
      return use(server);
    });
  };
  const forTwoProcesses = async <T>(
    name: ShardBenchmarkName,
    use: (server: BenchServerAddresses) => Promise<T>,
  ) => {
    if (!only.includes(name)) return undefined;
    progress(`--processes 2: measuring the ${name}`);
    return served(2, use);
  };
  const throughput: ShardThroughput[] = [];
  for (const processes of loads.length > 0 ? comparison.counts : []) {
    const rates: ShardThroughput = { processes };
    await served(processes, async (server) => {
      for (const { name, title, load } of loads) {
        const figure = (rates[name] = await load(server, comparison));
        progress(`--processes ${processes}: ${rounded(figure)} ${title}`);
      }
    });
    throughput.push(rates);
  }
  const forwarding = await forTwoProcesses("forwarding", (server) =>
    measureForwardingCost(server, comparison),
  );
  const move = await forTwoProcesses("move", (server) =>
    measureShardMove(server, comparison.movedBytes),
  );
  return { throughput, forwarding, move };
}

export function formatShardComparison({
  throughput,
  forwarding,
  move,
}: ShardComparisonResult): string {
  const costs = Object.entries(forwarding ?? {}).map(([name, cost]) => {
    return [
      `processor time of a ${name} at depth ${FORWARDING_PIPELINE_DEPTH}`,
      formatCpuCost(cost),
    ];
  });
  const forTwoProcesses = [...costs, ...(move === undefined ? [] : formatMoveStatistics(move))];
  const tables = [throughputRows(throughput), [["TWO PROCESSES", ""], ...forTwoProcesses]];
  return tables.flatMap((rows) => (rows.length > 1 ? [formatTable(rows)] : [])).join("\n\n");
}

/** Returns the rows of the throughput table. Ratios are relative to the first column. */
function throughputRows(all: readonly ShardThroughput[]): string[][] {
  const lines = shardWorkloads.flatMap(({ name, title }) => {
    const first = all[0]?.[name];
    if (first === undefined) return [];
    const cells = all.map(({ [name]: figure = 0 }, at) => {
      return rounded(figure) + (at === 0 ? "" : ` (${(figure / first).toFixed(2)} ×)`);
    });
    return [[title, ...cells]];
  });
  return [["PROCESSES", ...all.map(({ processes }) => `${processes}`)], ...lines];
}

function rounded(figure: number): string {
  return figure.toLocaleString("en-US", { maximumSignificantDigits: 3 });
}
