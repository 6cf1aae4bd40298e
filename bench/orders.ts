/**
 * Compares orders and their jobs with PostgreSQL and graphile-worker.
 *
 * An order takes an item from the stock, stores itself and adds a job, in one transaction. Its
 * worker updates the order and acknowledges the job. Both servers sync every commit, and one
 * application process is the client. PostgreSQL uses prepared statements, and is skipped unless
 * Debian's package postgresql is installed.
 *
 *   --count 10000   measured transactions of 16 callers; one caller makes a quarter of them
 *   --warm-up 5000  transactions before each measurement, in the same proportion
 *   --only transact,hot    --runs 3  the median of this many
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
import type { OrderLoad } from "./support/order-loads.ts";
import { withPostgres } from "./support/postgres.ts";
import { markdownTable } from "./support/results.ts";

interface Row extends Pick<OrderLoad, "form" | "callers"> {
  readonly label: string;
  readonly isHot?: boolean;
  readonly isWorker?: boolean;
  /** How PostgreSQL gets an order, if not in five statements. */
  readonly rivalForm?: OrderLoad["form"];
}

const atomic = { form: "one request", rivalForm: "interactive" } as const;
const workers = { callers: 16, isWorker: true };

const rows: Readonly<Record<string, Row>> = {
  transact: { label: "`transact()`, 16 callers", form: "interactive", callers: 16 },
  "transact-1": { label: "`transact()`, 1 caller", form: "interactive", callers: 1 },
  atomic: { label: "`atomic()`, 16 callers", ...atomic, callers: 16 },
  "atomic-1": { label: "`atomic()`, 1 caller", ...atomic, callers: 1 },
  hot: { label: "`atomic()`, 16 callers on one document", ...atomic, callers: 16, isHot: true },
  statement: {
    label: "`atomic()`, 16 callers, beside one SQL statement",
    form: "one request",
    callers: 16,
  },
  "worker-transact": { label: "16 workers, `transact()`", form: "interactive", ...workers },
  "worker-atomic": { label: "16 workers, `atomic()`", form: "one request", ...workers },
};

export const rowNames = Object.keys(rows);

export interface Options {
  readonly only: readonly string[];
  readonly count: number;
  readonly warmUp: number;
  readonly runs: number;
  readonly onRow?: (cells: readonly string[]) => void;
}

type Server = Pick<OrderLoad, "target" | "serverPid">;

export function benchOrders(options: Options): Promise<string> {
  const unknown = options.only.find((name) => !rowNames.includes(name));
  if (unknown !== undefined) throw new Error(`Unknown row "${unknown}": use ${rowNames.join()}`);
  return withDirectory(async (directory) => {
    const program = serverProgram(thisCheckout);
    const server = await ServerProcess.start(directory, [], { program });
    const ours = { target: must(server.ready.grpc), serverPid: server.pid };
    try {
      const table = await withPostgres(({ url, pid }) => {
        return compare(options, ours, { target: url, serverPid: pid });
      });
      return table ?? (await compare(options, ours, undefined));
    } finally {
      await server.stop();
    }
  });
}

/** The systems alternate, so that noise affects them equally. */
async function compare(options: Options, ours: Server, rival: Server | undefined): Promise<string> {
  const table = [["", "CronosDB, per s", "PostgreSQL, per s", "ratio", "our CPU µs", "its CPU µs"]];
  for (const name of options.only) {
    const { label, form, rivalForm = form, callers, ...traits } = must(rows[name]);
    const share = callers === 1 ? 1 / 4 : 1;
    const count = Math.ceil(options.count * share);
    const warmUp = Math.ceil(options.warmUp * share);
    const load = { isHot: false, isWorker: false, ...traits, form, callers, count, warmUp };
    const own: Measurements[] = [];
    const other: Measurements[] = [];
    for (let run = 0; run < options.runs; run++) {
      own.push(await measure("cronosdb", { ...load, ...ours }));
      if (rival) other.push(await measure("postgres", { ...load, ...rival, form: rivalForm }));
    }
    table.push([label, ...cellsOf(medianMeasurements(own), medianMeasurements(other))]);
    options.onRow?.(must(table.at(-1)));
  }
  return markdownTable(table);
}

function measure(system: "cronosdb" | "postgres", load: OrderLoad): Promise<Measurements> {
  return measureInChildProcess(join(import.meta.dirname, `support/orders-on-${system}.js`), load);
}

function cellsOf(own: Measurements, other: Measurements): string[] {
  const cell = (value = NaN): string => (Number.isFinite(value) ? formatMeasurement(value) : "-");
  const cpu = ({ serverUs, clientUs }: Measurements) => `${cell(serverUs)} + ${cell(clientUs)}`;
  const [ourRate = NaN, itsRate = NaN] = [own.perSecond, other.perSecond];
  return [cell(ourRate), cell(itsRate), cell(ourRate / itsRate), cpu(own), cpu(other)];
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: {
      count: { type: "string", default: "10000" },
      "warm-up": { type: "string", default: "5000" },
      only: { type: "string", default: rowNames.join(",") },
      runs: { type: "string", default: "3" },
    },
  });
  const runs = Number(values.runs);
  console.log(`${formatMachine(describeMachine())}; medians of ${runs}`);
  console.log("CPU time is per transaction: server + client.\n");
  const sizes = { count: Number(values.count), warmUp: Math.max(1, Number(values["warm-up"])) };
  const onRow = (cells: readonly string[]): void => console.error(cells.join("; "));
  console.log(await benchOrders({ ...sizes, runs, onRow, only: values.only.split(",") }));
}
