/** Formats the results and targets of bench/processes.ts. Skipped rows explain what they need. */
import { FORWARDING_PIPELINE_DEPTH, formatCpuCost } from "../../src/cli/bench/forwarding-cost.ts";
import type { ForwardingCost } from "../../src/cli/bench/forwarding-cost.ts";
import { formatMoveStatistics } from "../../src/cli/bench/shard-move.ts";
import type { ShardMoveStatistics } from "../../src/cli/bench/shard-move.ts";
import { formatMeasurement } from "./figures.ts";
import type { Measurements } from "./figures.ts";
import type { SingleShardComparison } from "./one-shard.ts";
import { markdownTable } from "./results.ts";

/** The fraction of a core that each process may use. */
export const CORES_PER_PROCESS = 0.25;
const scalingTargets: Readonly<Record<string, string>> = { 2: "≥ 1.8 ×", 4: "≥ 3.4 ×" };
const documentTitles = {
  inserts: "documents/s inserted",
  ordered: "documents/s inserted in order",
  reads: "documents/s read by key",
  routedInserts: "insertOne()/s through connect()",
  routedReads: "findOne()/s by key through connect()",
  groups: "$group/s",
};
const moveTargets = ["", "none fails", "p99 < 250 ms with 1 GB"];

/** The measurements for each process count. It is empty if CPU quotas could not be set. */
export type MeasurementsByProcessCount = Readonly<Record<string, Measurements>>;

/** The results of the benchmark. Parts that were not requested are absent. */
export interface ScalingResults {
  readonly sets?: MeasurementsByProcessCount | undefined;
  readonly publishing?: MeasurementsByProcessCount | undefined;
  readonly jobs?: MeasurementsByProcessCount | undefined;
  readonly series?: MeasurementsByProcessCount | undefined;
  readonly documents?: MeasurementsByProcessCount | undefined;
  readonly forwarding?: ForwardingCost | undefined;
  readonly transactions?: number | undefined;
  readonly moving?: ShardMoveStatistics | undefined;
  /** The single-shard comparison, or null if there is no checkout to compare with. */
  readonly oneShard?: SingleShardComparison | null | undefined;
}

export function formatProcesses(result: ScalingResults): string {
  const { forwarding, transactions, moving, oneShard } = result;
  const setTitles = { shared: "SET/s at the shared port", routed: "SET/s as a Redis Cluster" };
  const costs = Object.entries(forwarding ?? {}).map(([name, cost]) => {
    return [
      `processor time of a ${name} at depth ${FORWARDING_PIPELINE_DEPTH}`,
      formatCpuCost(cost),
      "≤ 1.3 ×",
    ];
  });
  const moved = moving === undefined ? [] : formatMoveStatistics(moving);
  return markdownTable([
    ["", "result", "target"],
    ...shareRows(result.sets, setTitles),
    ...shareRows(result.publishing, { events: "events/s published" }),
    ...shareRows(result.jobs, { jobs: "jobs/s published and handled" }),
    ...shareRows(result.series, { values: "values/s written", queries: "double-groupby-all/s" }),
    ...shareRows(result.documents, documentTitles),
    ...costs,
    ...moved.map((row, at) => [...row, moveTargets[at] ?? ""]),
    ...(transactions === undefined
      ? []
      : [["transactions/s over two shards", formatMeasurement(transactions), "≥ 1,500"]]),
    ...(oneShard === undefined ? [] : oneShardRows(oneShard)),
  ]);
}

function shareRows(
  all: MeasurementsByProcessCount | undefined,
  titles: Record<string, string>,
): string[][] {
  if (all === undefined) return [];
  return Object.entries(titles).flatMap(([name, title]) => {
    const rows = Object.entries(all).map(([count, figures]) => {
      const shown = [name, `${name}Busiest`].flatMap((each) => {
        const figure = figures[each];
        if (figure === undefined) return [];
        return `${formatMeasurement(figure)} (${(figure / (all["1"]?.[each] ?? figure)).toFixed(2)} ×)`;
      });
      const result = shown.join("; by the busiest process ");
      return [
        `${title}, ${count} × ${CORES_PER_PROCESS} cores`,
        result,
        scalingTargets[count] ?? "",
      ];
    });
    return rows.length > 0 ? rows : [[title, "no figure: needs the right to make cgroups", ""]];
  });
}

function oneShardRows(figures: SingleShardComparison | null): string[][] {
  if (figures === null) {
    return [["one shard", "no figure: needs --beside with a built earlier checkout", "≥ 1 ×"]];
  }
  return Object.entries(figures.own).map(([title, own]) => {
    const beside = figures.beside[title] ?? 0;
    const before = `${formatMeasurement(beside)} at ${figures.besideCommit}`;
    const result = `${formatMeasurement(own)} against ${before} (${(own / beside).toFixed(2)} ×)`;
    return [`one shard, ${title} of processor time`, result, "≥ 1 ×"];
  });
}
