/** Exports per-shard gauges. A database with a single shard has none. */
import { Gauge } from "prom-client";
import type { Registry } from "prom-client";
import type { ShardReport } from "../../sharding/sharding-runtime.ts";

type ValueOf = (report: ShardReport) => number | undefined;

const gauges: readonly (readonly [name: string, help: string, ValueOf])[] = [
  [
    "up",
    "1 while the process of the shard answers",
    ({ figures }) => Number(figures !== undefined),
  ],
  [
    "read_only",
    "1 while the shard cannot write",
    ({ figures }) => {
      return figures && Number(figures.notWritable !== undefined);
    },
  ],
  ["slots", "Slots that the shard owns", ({ slots }) => slots],
  ["keys", "Keys on the shard, of all namespaces", ({ figures }) => figures?.keys],
  ["disk_bytes", "Size of the shard's log and store", ({ figures }) => figures?.diskBytes],
  [
    "prepared",
    "Transactions that wait for the decision of another shard",
    ({ figures }) => {
      return figures?.prepared;
    },
  ],
];

export class ShardMetrics {
  readonly #gauges: readonly (readonly [Gauge, ValueOf])[];

  constructor(registry: Registry) {
    const common = { labelNames: ["shard"], registers: [registry] };
    this.#gauges = gauges.map(([name, help, valueOf]) => {
      return [new Gauge({ ...common, name: `cronosdb_shard_${name}`, help }), valueOf];
    });
  }

  set(reports: readonly ShardReport[]): void {
    for (const [gauge, valueOf] of this.#gauges) {
      gauge.reset();
      for (const report of reports) {
        const value = valueOf(report);
        if (value !== undefined) gauge.set({ shard: report.shard }, value);
      }
    }
  }
}
