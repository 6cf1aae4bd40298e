/**
 * Measures how the orders and workflows of many tenants scale with shards.
 *
 * An order is a transaction that updates, inserts and adds a job, and its worker's transaction. A
 * workflow has three steps. Each tenant is a namespace, and the server has its default settings.
 * After the warm-up, each server process is held to the same share of a core.
 *
 *   --processes 1,4    --tenants 16    --callers 64    --only orders,workflows
 *   --share 0.15     of a core, which must leave the client enough; 0 sets no limit
 *   --warm-up 3000   orders or runs for each process    --seconds 20
 */
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { waitForStableShards } from "../src/cli/bench/shard-layout.ts";
import type { ServerProcess } from "../test/support/server-process.ts";
import { thisCheckout } from "./support/checkout.ts";
import { CpuQuotas } from "./support/cpu-quota.ts";
import { addressesOf, withServer } from "./support/cronosdb.ts";
import { formatMeasurement } from "./support/figures.ts";
import { describeMachine, formatMachine } from "./support/machine.ts";
import { markdownTable } from "./support/results.ts";
import { measureTenants, tenantLoadNames } from "./support/tenant-loads.ts";
import type { TenantFigures } from "./support/tenant-loads.ts";

export interface TenantsOptions {
  readonly processes: readonly number[];
  readonly only: readonly string[];
  readonly tenants: number;
  readonly callers?: number;
  readonly share: number;
  readonly warmUp: number;
  readonly seconds: number;
}

export async function benchTenants(options: TenantsOptions): Promise<string> {
  const table = [["", "processes", "per s", "ratio", "CPU µs", "ratio", "CPU µs by shard"]];
  for (const load of options.only) {
    let first: readonly [rate: number, us: number] | undefined;
    for (const count of options.processes) {
      const { perSecond, usByShard } = await measure(load, count, options);
      const us = usByShard.reduce((sum, each) => sum + each, 0);
      first ??= [perSecond, us];
      const figures = [perSecond, perSecond / first[0], us, us / first[1]];
      const shards = usByShard.map(Math.round).join(", ");
      table.push([load, String(count), ...figures.map((each) => formatMeasurement(each)), shards]);
    }
  }
  return markdownTable(table);
}

function measure(load: string, count: number, options: TenantsOptions): Promise<TenantFigures> {
  const { share, tenants, callers, seconds } = options;
  const quotas = new CpuQuotas();
  const run = async (server: ServerProcess): Promise<TenantFigures> => {
    if (count > 1) await waitForStableShards(addressesOf(server));
    const pids = count === 1 ? [server.pid] : server.shards.map(({ pid }) => pid);
    const limit = (): void => {
      if (share === 0 || pids.every((pid) => quotas.limit(pid, share))) return;
      throw new Error("Cannot create cgroups: run as root, or with --share 0");
    };
    const warmUp = options.warmUp * Math.min(count, tenants);
    return measureTenants(must(server.ready.grpc), {
      load,
      tenants,
      callers,
      warmUp,
      seconds,
      pids,
      limit,
    });
  };
  return withServer(run, thisCheckout, ["--processes", String(count)]).finally(() =>
    quotas.remove(),
  );
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: {
      processes: { type: "string", default: "1,4" },
      only: { type: "string", default: tenantLoadNames.join() },
      tenants: { type: "string", default: "16" },
      callers: { type: "string", default: "64" },
      share: { type: "string", default: "0.15" },
      "warm-up": { type: "string", default: "3000" },
      seconds: { type: "string", default: "20" },
    },
  });
  console.log(formatMachine(describeMachine()));
  const table = await benchTenants({
    processes: values.processes.split(",").map(Number),
    only: values.only.split(","),
    tenants: Number(values.tenants),
    callers: Number(values.callers),
    share: Number(values.share),
    warmUp: Number(values["warm-up"]),
    seconds: Number(values.seconds),
  });
  console.log(table);
}
