/** Runs and formats the comparison with BullMQ for one job per call (single-jobs.ts). */
import { formatFigure, medianFigures } from "./figures.ts";
import type { Figures } from "./figures.ts";
import { markdownTable } from "./results.ts";
import { measureSingleJobs } from "./single-jobs.ts";
import type { SingleLoad, SingleSystem } from "./single-jobs.ts";

const titles: Readonly<Record<SingleLoad, string>> = {
  publish1: "`await publish()`, 1 caller, jobs/s",
  publish50: "`await publish()`, 50 callers, jobs/s",
  work1: "`work()`, concurrency 1, jobs/s",
  work50: "`work()`, concurrency 50, jobs/s",
  idle: "publish to handler, idle, median ms",
};

export type SingleComparison = readonly ({ readonly load: SingleLoad } & Readonly<
  Record<SingleSystem, Figures>
>)[];

/** Measures both systems alternately, so that machine noise affects them equally. */
export async function compareSingle(options: {
  readonly runs: number;
  readonly scale: number;
}): Promise<SingleComparison> {
  const rows: SingleComparison[number][] = [];
  for (const load of Object.keys(titles) as SingleLoad[]) {
    const how = { load, scale: options.scale };
    const ours: Figures[] = [];
    const theirs: Figures[] = [];
    for (let run = 0; run < options.runs; run++) {
      ours.push(await measureSingleJobs("cronosdb", how));
      theirs.push(await measureSingleJobs("always", how));
    }
    rows.push({ load, cronosdb: medianFigures(ours), always: medianFigures(theirs) });
  }
  return rows;
}

export function formatSingle(rows: SingleComparison): string {
  const times = ["CronosDB, µs of processor", "BullMQ, µs of processor"];
  const head = ["one job per call", "CronosDB", "BullMQ", "ratio", ...times, "handled twice"];
  const body = rows.map(({ load, cronosdb, always }) => {
    const figure = load === "idle" ? "medianMs" : "perSecond";
    const ours = cronosdb[figure] ?? 0;
    const theirs = always[figure] ?? 0;
    const wrong = (cronosdb["wrong"] ?? 0) + (always["wrong"] ?? 0);
    const figures = [ours, theirs, ours / theirs, micros(cronosdb), micros(always), wrong];
    return [titles[load], ...figures.map((each) => formatFigure(each))];
  });
  return markdownTable([head, ...body]);
}

function micros({ clientMicros = 0, serverMicros = 0 }: Figures): number {
  return clientMicros + serverMicros;
}
