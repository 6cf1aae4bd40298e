/**
 * Compares jobs and batches with BullMQ and plain events.
 *
 * One application process both produces and consumes, and every write is on disk before it is
 * acknowledged.
 *
 *   joins      a batch of 1,000 children, whose join sums their results; against BullMQ's flows
 *   jobs       100 callers each add a job and wait until it runs; against plain events
 *   sleepers   the memory of an embedded database with a million sleeping runs
 *
 *   --runs 3  the median of this many    --scale 1  multiplies all counts    --only joins,jobs
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { withDirectory, withServer } from "./support/cronosdb.ts";
import { measureInChildProcess } from "./support/figures-process.ts";
import { formatMeasurement, median } from "./support/figures.ts";
import type { Measurements } from "./support/figures.ts";
import { formatMachine, describeMachine } from "./support/machine.ts";
import { withRedis } from "./support/redis.ts";
import { markdownTable } from "./support/results.ts";

const counts = { joins: 20, jobs: 100_000, events: 100_000, sleepers: 1_000_000 };
type LoadName = keyof typeof counts;
type Side = () => Promise<Measurements | undefined>;

interface Options {
  readonly runs: number;
  readonly scale: number;
  readonly only?: readonly string[] | undefined;
}

function sidesOf(load: LoadName, scale: number) {
  const count = Math.ceil(counts[load] * scale);
  const run = (program: string, target: string, name: string = load): Promise<Measurements> => {
    const options = { load: name, target, count };
    return measureInChildProcess(join(import.meta.dirname, "support", program), options);
  };
  return {
    count,
    embedded: () => withDirectory((directory) => run("job-loads.js", directory)),
    restarted: () =>
      withDirectory(async (directory) => {
        const filled = await run("job-loads.js", directory);
        return { ...filled, ...(await run("job-loads.js", directory, "asleep")) };
      }),
    server: () => withServer(({ ready }) => run("job-loads.js", must(ready.grpc))),
    bullmq: () => withRedis("always", (port) => run("job-rivals.js", String(port))),
  };
}

/** Returns each system's median rate. The systems alternate, so that noise affects them equally. */
async function medianRates(sides: readonly Side[], runs: number): Promise<number[]> {
  const measured = sides.map((side) => ({ side, rates: [] as number[] }));
  for (let run = 0; run < runs; run++) {
    for (const { side, rates } of measured) rates.push((await side())?.["perSecond"] ?? 0);
  }
  return measured.map(({ rates }) => median(rates));
}

export async function benchJobs({ runs, scale, only }: Options): Promise<string> {
  const rows = [["", "CronosDB", "beside", "ratio"]];
  const isWanted = (load: LoadName): boolean => only?.includes(load) ?? true;
  /** `rivals` has one baseline for both embedded and server mode, or a baseline for each mode. */
  const compare = async (load: LoadName, rival: string, rivals: readonly Side[]): Promise<void> => {
    if (!isWanted(load)) return;
    const { embedded, server } = sidesOf(load, scale);
    const rates = await medianRates([embedded, server, ...rivals], runs);
    for (const [index, mode] of ["embedded", "server"].entries()) {
      const ours = must(rates[index]);
      const theirs = must(rates[2 + index] ?? rates[2]);
      const compared = [
        `${rival}: ${formatMeasurement(theirs)}`,
        `${(ours / theirs).toFixed(2)} ×`,
      ];
      const cells = theirs === 0 ? [`${rival}: not installed`, ""] : compared;
      rows.push([`${load}/s, ${mode}`, formatMeasurement(ours), ...cells]);
    }
  };
  const plain = sidesOf("events", scale);
  await compare("joins", "BullMQ", [sidesOf("joins", scale).bullmq]);
  await compare("jobs", "plain events", [plain.embedded, plain.server]);
  if (isWanted("sleepers")) {
    const { count, restarted } = sidesOf("sleepers", scale);
    const { own = 0, peak = 0, mapped = 0 } = await restarted();
    const [now, most, files] = [own, peak, mapped].map(formatMeasurement);
    const memory = `${now} and ${files} mapped after a restart; at most ${most} while they start`;
    rows.push([`MB with ${formatMeasurement(count)} sleeping runs`, memory, "", ""]);
  }
  return markdownTable(rows);
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: {
      runs: { type: "string", default: "3" },
      scale: { type: "string", default: "1" },
      only: { type: "string" },
    },
  });
  const runs = Number(values.runs);
  const scale = Number(values.scale);
  console.log(`${formatMachine(describeMachine())}; medians of ${runs}\n`);
  console.log(await benchJobs({ runs, scale, only: values.only?.split(",") }));
}
