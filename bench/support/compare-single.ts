/** Runs and formats the comparison with BullMQ for one job per call (single-jobs.ts). */
import { formatMeasurement, medianMeasurements } from "./figures.ts";
import type { Measurements } from "./figures.ts";
import { markdownTable } from "./results.ts";
import { measureSingleJobs } from "./single-jobs.ts";
import type { SingleJobLoad, SingleJobSystem } from "./single-jobs.ts";

const titles: Readonly<Record<SingleJobLoad, string>> = {
  cold: "`await jobs.add()`, the first calls on a new server, jobs/s",
  publish1: "`await jobs.add()`, 1 caller, jobs/s",
  publish50: "`await jobs.add()`, 50 callers, jobs/s",
  work1: "`work()`, concurrency 1, jobs/s",
  work50: "`work()`, concurrency 50, jobs/s",
  idle: "publish to handler, idle, median ms",
};

export type SingleJobComparison = readonly ({ readonly load: SingleJobLoad } & Readonly<
  Record<SingleJobSystem, Measurements>
>)[];

/** Measures both systems alternately, so that machine noise affects them equally. */
export async function compareSingleJobs(options: {
  readonly runs: number;
  readonly scale: number;
}): Promise<SingleJobComparison> {
  const rows: SingleJobComparison[number][] = [];
  for (const load of Object.keys(titles) as SingleJobLoad[]) {
    const how = { load, scale: options.scale };
    const ours: Measurements[] = [];
    const theirs: Measurements[] = [];
    for (let run = 0; run < options.runs; run++) {
      ours.push(await measureSingleJobs("cronosdb", how));
      theirs.push(await measureSingleJobs("always", how));
    }
    rows.push({ load, cronosdb: medianMeasurements(ours), always: medianMeasurements(theirs) });
  }
  return rows;
}

export function formatSingleJobComparison(rows: SingleJobComparison): string {
  const times = ["CronosDB, µs of processor", "BullMQ, µs of processor"];
  const head = ["one job per call", "CronosDB", "BullMQ", "ratio", ...times, "handled twice"];
  const body = rows.map(({ load, cronosdb, always }) => {
    const figure = load === "idle" ? "medianMs" : "perSecond";
    const ours = cronosdb[figure] ?? 0;
    const theirs = always[figure] ?? 0;
    const wrong = (cronosdb["wrong"] ?? 0) + (always["wrong"] ?? 0);
    const figures = [ours, theirs, ours / theirs, micros(cronosdb), micros(always), wrong];
    return [titles[load], ...figures.map((each) => formatMeasurement(each))];
  });
  return markdownTable([head, ...body]);
}

function micros({ clientMicros = 0, serverMicros = 0 }: Measurements): number {
  return clientMicros + serverMicros;
}
