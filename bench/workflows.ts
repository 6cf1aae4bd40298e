/**
 * Compares workflows with DBOS: long runs, large results, throughput and listing.
 *
 * One application process starts and executes the runs, and every write is on disk before it is
 * acknowledged. CPU time is that of the application and the server together. DBOS is skipped unless
 * Debian's package postgresql is installed. Each part has an option for its size:
 *
 *   --long 50000    steps of one run that sleeps after every tenth; compares the first and last 1,000
 *   --large 300     steps of one run, each with a result of 20 kB
 *   --short 4000    runs of three steps, which 100 callers start and wait for
 *   --list 1000000  stored runs, of which 1% have failed; lists the newest 50 of those
 *
 *   --only long,list    --systems embedded,server,dbos    --runs 1  the median of this many
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { ServerProcess } from "../test/support/server-process.ts";
import { serverProgram, thisCheckout } from "./support/checkout.ts";
import { withDirectory } from "./support/cronosdb.ts";
import { measureInChildProcess } from "./support/figures-process.ts";
import { formatMeasurement, medianMeasurements } from "./support/figures.ts";
import type { Measurements } from "./support/figures.ts";
import { describeMachine, formatMachine } from "./support/machine.ts";
import { parseNames } from "./support/parse-names.ts";
import { withPostgres } from "./support/postgres.ts";
import { markdownTable } from "./support/results.ts";
import { FAILED_EVERY, ID_DIGITS, WORKFLOW_NAME } from "./support/workflow-loads.ts";
import type { WorkflowLoad } from "./support/workflow-loads.ts";

export const partNames = ["long", "large", "short", "list"] as const;
export const systemNames = ["embedded", "server", "dbos"] as const;
type PartName = (typeof partNames)[number];
type SystemName = (typeof systemNames)[number];

interface Part {
  readonly load: PartName;
  readonly count: number;
}

interface Options {
  readonly runs: number;
  readonly systems: readonly SystemName[];
}

/** The rows of each part's table, by the name of their measurement. */
const labels: Record<PartName, Record<string, string>> = {
  long: {
    firstMs: "first steps, ms without the sleeps",
    lastMs: "last steps, ms without the sleeps",
    growth: "last / first, time",
    firstCpuMs: "first steps, CPU ms",
    lastCpuMs: "last steps, CPU ms",
    cpuGrowth: "last / first, CPU",
  },
  large: {
    ms: "ms",
    cpuMs: "CPU ms",
    written: "bytes written / bytes of results",
    writtenPages: "bytes of changed disk pages / bytes of results",
  },
  short: { perSecond: "runs/s", cpuMs: "CPU ms per run" },
  list: { ms: "median ms", firstMs: "first call, ms", cpuMs: "CPU ms per call" },
};

function onCronosDb(load: WorkflowLoad): Promise<Measurements> {
  return measureInChildProcess(join(import.meta.dirname, "support/workflows-on-cronosdb.js"), load);
}

async function onServer(part: Part, directory: string): Promise<Measurements> {
  const server = await ServerProcess.start(directory, [], { program: serverProgram(thisCheckout) });
  try {
    return await onCronosDb({ ...part, target: must(server.ready.grpc), serverPid: server.pid });
  } finally {
    await server.stop();
  }
}

function onDbos(part: Part): Promise<Measurements | undefined> {
  const program = join(import.meta.dirname, "support/workflows-on-dbos.js");
  return withPostgres(async (postgres) => {
    const options: WorkflowLoad = { ...part, target: postgres.url, serverPid: postgres.pid };
    if (part.load === "list") {
      await measureInChildProcess(program, { ...options, load: "tables" });
      postgres.run(`
        INSERT INTO dbos.workflow_status (workflow_uuid, name, status, created_at)
        SELECT lpad(n::text, ${ID_DIGITS}, '0'), '${WORKFLOW_NAME}',
          CASE WHEN n % ${FAILED_EVERY} = 0 THEN 'ERROR' ELSE 'SUCCESS' END,
          ${Date.now() - part.count} + n
        FROM generate_series(0, ${part.count - 1}) AS n`);
      postgres.run("VACUUM ANALYZE dbos.workflow_status");
    }
    return measureInChildProcess(program, options);
  });
}

/** Measures one part, and returns its table. The systems alternate, so that noise affects them equally. */
export function benchWorkflows(part: Part, { runs, systems }: Options): Promise<string> {
  return withDirectory(async (filled) => {
    // Listing changes nothing, so its measurements share one database.
    const isList = part.load === "list";
    if (isList && systems.some((system) => system !== "dbos")) {
      await onCronosDb({ ...part, load: "fill", target: filled });
    }
    const withData: typeof withDirectory = (run) => (isList ? run(filled) : withDirectory(run));
    const measure = {
      embedded: () => withData((target) => onCronosDb({ ...part, target })),
      server: () => withData((directory) => onServer(part, directory)),
      dbos: () => onDbos(part),
    };
    const results: Record<SystemName, Measurements[]> = { embedded: [], server: [], dbos: [] };
    for (let run = 0; run < runs; run++) {
      for (const system of systems) results[system].push((await measure[system]()) ?? {});
    }
    return tableOf(part, results);
  });
}

function tableOf({ load, count }: Part, results: Record<SystemName, Measurements[]>): string {
  const medians = systemNames.map((system) => medianMeasurements(results[system]));
  const rows = Object.entries(labels[load]).map(([name, label]) => {
    const [embedded = NaN, server = NaN, dbos = NaN] = medians.map((each) => each[name]);
    const cells = [embedded, server, dbos, embedded / dbos, server / dbos];
    return [label, ...cells.map((cell) => (Number.isFinite(cell) ? formatMeasurement(cell) : "-"))];
  });
  const columns = ["embedded", "server", "DBOS", "embedded / DBOS", "server / DBOS"];
  return markdownTable([[`${load}: ${count.toLocaleString("en-US")}`, ...columns], ...rows]);
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: {
      long: { type: "string", default: "50000" },
      large: { type: "string", default: "300" },
      short: { type: "string", default: "4000" },
      list: { type: "string", default: "1000000" },
      only: { type: "string", default: partNames.join(",") },
      systems: { type: "string", default: systemNames.join(",") },
      runs: { type: "string", default: "1" },
    },
  });
  const options = { runs: Number(values.runs), systems: parseNames(values.systems, systemNames) };
  console.log(`${formatMachine(describeMachine())}; medians of ${options.runs}`);
  for (const load of parseNames(values.only, partNames)) {
    console.log(`\n${await benchWorkflows({ load, count: Number(values[load]) }, options)}`);
  }
}
