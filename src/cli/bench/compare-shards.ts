/**
 * Implements `cronosdb bench shards`, which compares servers with different numbers of shards on
 * this machine.
 */
import { tableOf } from "../cluster/remote-cluster.ts";
import type { Timing } from "./closed-loops.ts";
import { FORWARDED_DEPTH, forwardingCost, shownCost } from "./forwarding-cost.ts";
import type { ForwardingCost } from "./forwarding-cost.ts";
import type { Measurement } from "./measurements.ts";
import { withOwnServer } from "./own-server.ts";
import type { Addresses, ServerPlan } from "./own-server.ts";
import { whenAtRest } from "./shard-layout.ts";
import { shardLoads } from "./shard-loads.ts";
import { moveRows, moveUnderLoad } from "./shard-move.ts";
import type { MoveFigures } from "./shard-move.ts";

/** The operations per second of each workload, for one number of processes. */
export type ShardFigures = { processes: number } & Partial<Record<Measurement, number>>;

export interface Comparison extends Omit<ServerPlan, "processes">, Timing {
  readonly counts: readonly number[];
  readonly only: readonly Measurement[];
  readonly movedBytes: number;
  readonly progress: (line: string) => void;
}

export interface Compared {
  readonly throughput: readonly ShardFigures[];
  readonly forwarding: ForwardingCost | undefined;
  readonly move: MoveFigures | undefined;
}

export async function compareShards(comparison: Comparison): Promise<Compared> {
  const { only, progress } = comparison;
  const loads = shardLoads.filter(({ name }) => only.includes(name));
  const served = <T>(processes: number, use: (server: Addresses) => Promise<T>): Promise<T> => {
    return withOwnServer({ ...comparison, processes }, async (server) => {
      if (processes > 1) await whenAtRest(server);
      return use(server);
    });
  };
  const ofPair = async <T>(name: Measurement, use: (server: Addresses) => Promise<T>) => {
    if (!only.includes(name)) return undefined;
    progress(`--processes 2: measuring the ${name}`);
    return served(2, use);
  };
  const throughput: ShardFigures[] = [];
  for (const processes of loads.length > 0 ? comparison.counts : []) {
    const figures: ShardFigures = { processes };
    await served(processes, async (server) => {
      for (const { name, title, load } of loads) {
        const figure = (figures[name] = await load(server, comparison));
        progress(`--processes ${processes}: ${rounded(figure)} ${title}`);
      }
    });
    throughput.push(figures);
  }
  const forwarding = await ofPair("forwarding", (server) => forwardingCost(server, comparison));
  const move = await ofPair("move", (server) => moveUnderLoad(server, comparison.movedBytes));
  return { throughput, forwarding, move };
}

export function shownComparison({ throughput, forwarding, move }: Compared): string {
  const costs = Object.entries(forwarding ?? {}).map(([name, cost]) => {
    return [`processor time of a ${name} at depth ${FORWARDED_DEPTH}`, shownCost(cost)];
  });
  const ofPair = [...costs, ...(move === undefined ? [] : moveRows(move))];
  const tables = [throughputRows(throughput), [["TWO PROCESSES", ""], ...ofPair]];
  return tables.flatMap((rows) => (rows.length > 1 ? [tableOf(rows)] : [])).join("\n\n");
}

/** Returns the rows of the throughput table. Ratios are relative to the first column. */
function throughputRows(all: readonly ShardFigures[]): string[][] {
  const lines = shardLoads.flatMap(({ name, title }) => {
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
