/** `cronosdb bench shards`: what this machine does with one shard, and with several. */
import { tableOf } from "../cluster/remote-cluster.ts";
import { withOwnServer } from "./own-server.ts";
import type { ServerPlan } from "./own-server.ts";
import { events, queries, sets, transactions, values } from "./shard-loads.ts";

const loads = { sets, transactions, events, values, queries };
const rows = [
  ["sets", "SET/s"],
  ["transactions", "MSET/s of two keys"],
  ["events", "events/s published"],
  ["values", "values/s written"],
  ["queries", "double-groupby-all/s"],
] as const;

export type ShardFigures = Record<"processes" | (typeof rows)[number][0], number>;

export interface Comparison extends Omit<ServerPlan, "processes"> {
  readonly counts: readonly number[];
  /** Of each measurement. */
  readonly durationMs: number;
  readonly progress: (line: string) => void;
}

export async function compareShards(comparison: Comparison): Promise<ShardFigures[]> {
  const all: ShardFigures[] = [];
  for (const processes of comparison.counts) {
    const figures = { processes } as ShardFigures;
    await withOwnServer({ ...comparison, processes }, async (server) => {
      for (const [name, title] of rows) {
        figures[name] = await loads[name](server, comparison.durationMs);
        comparison.progress(`--processes ${processes}: ${rounded(figures[name])} ${title}`);
      }
    });
    all.push(figures);
  }
  return all;
}

/** Ratios are to the first column. */
export function shownComparison(all: readonly ShardFigures[]): string {
  const lines = rows.map(([name, title]) => {
    const cells = all.map((figures, at) => {
      const ratio = figures[name] / (all[0]?.[name] ?? 1);
      return rounded(figures[name]) + (at === 0 ? "" : ` (${ratio.toFixed(2)} ×)`);
    });
    return [title, ...cells];
  });
  return tableOf([["PROCESSES", ...all.map(({ processes }) => `${processes}`)], ...lines]);
}

function rounded(figure: number): string {
  return figure.toLocaleString("en-US", { maximumSignificantDigits: 3 });
}
