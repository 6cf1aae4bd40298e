/** Compares a single-shard server with another checkout, which may predate sharding. */
import { shardWorkloads } from "../../src/cli/bench/shard-loads.ts";
import { thisCheckout } from "./checkout.ts";
import type { Checkout } from "./checkout.ts";
import { addressesOf, withServer } from "./cronosdb.ts";
import { medianMeasurements } from "./figures.ts";
import type { Measurements } from "./figures.ts";
import { commitOf } from "./machine.ts";
import { cpuMs } from "./process-usage.ts";

const MEASURED_MS = 5_000;

/** The throughput per second of server processor time, keyed by workload title. */
export interface SingleShardComparison {
  readonly own: Measurements;
  readonly beside: Measurements;
  readonly besideCommit: string;
}

/** Divides a workload's rate by the number of cores that the server used in the final `lastMs`. */
async function perCpuSecond(pid: number, lastMs: number, rate: Promise<number>): Promise<number> {
  const sample = () => ({ at: performance.now(), cpu: cpuMs(pid) });
  const start = sample();
  const samples = [start];
  const timer = setInterval(() => samples.push(sample()), 50);
  const perSecond = await rate.finally(() => clearInterval(timer));
  const end = sample();
  const from = samples.findLast(({ at }) => at <= end.at - lastMs) ?? start;
  return (perSecond * (end.at - from.at)) / Math.max(1, end.cpu - from.cpu);
}

export async function compareSingleShard(
  other: Checkout,
  { runs, scale }: { readonly runs: number; readonly scale: number },
): Promise<SingleShardComparison> {
  const timing = { warmUpMs: MEASURED_MS * scale, durationMs: MEASURED_MS * scale };
  const measure = async (checkout: Checkout): Promise<Measurements> => {
    const figures: Record<string, number> = {};
    for (const { title, load } of shardWorkloads) {
      // Use a new server, or the faster checkout would be slowed by its extra rows from earlier
      // loads.
      figures[title] = await withServer((server) => {
        return perCpuSecond(server.pid, timing.durationMs, load(addressesOf(server), timing));
      }, checkout);
    }
    return figures;
  };
  const own = { checkout: thisCheckout, rounds: [] as Measurements[] };
  const beside = { checkout: other, rounds: [] as Measurements[] };
  for (let run = 0; run < runs; run++) {
    // Alternate the order, so that disk activity left by the previous run affects both checkouts.
    for (const { checkout, rounds } of run % 2 === 0 ? [own, beside] : [beside, own]) {
      rounds.push(await measure(checkout));
    }
  }
  const besideCommit = commitOf(other);
  return {
    own: medianMeasurements(own.rounds),
    beside: medianMeasurements(beside.rounds),
    besideCommit,
  };
}
