/** The application of bench/tenants.ts. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, defineJob, defineWorkflow } from "../../src/index.ts";
import type { RemoteDatabase } from "../../src/index.ts";
import { cpuMs } from "./process-usage.ts";

const CALLERS = 64;
const ITEMS = 200;

type Tenant = ReturnType<RemoteDatabase["namespace"]>;

interface TenantLoad {
  /** Resolves when the worker has finished this order or run. */
  run(id: number): Promise<void>;
  check(count: number): Promise<void>;
}

export interface TenantLoadOptions {
  readonly load: string;
  readonly tenants: number;
  /** The number of callers of all tenants together. */
  readonly callers?: number | undefined;
  readonly warmUp: number;
  readonly seconds: number;
  readonly pids: readonly number[];
  /** Called after the warm-up. */
  readonly limit: () => void;
}

export interface TenantFigures {
  readonly perSecond: number;
  /** The processor time of each process for one order or run. */
  readonly usByShard: readonly number[];
}

const ship = defineJob<number>("ship");
const threeSteps = defineWorkflow<number, number>("three-steps", async (flow, input) => {
  let value = input;
  for (const name of ["a", "b", "c"]) value = await flow.step(name, async () => value + 1);
  return value;
});

async function orders(tenant: Tenant, concurrency: number): Promise<TenantLoad> {
  const waiting = new Map<number, () => void>();
  await tenant.bucket("stock").insertMany(Array.from({ length: ITEMS }, (_, _id) => ({ _id })));
  tenant.jobs.work(ship, { concurrency }, async (id, { event }) => {
    await tenant.transact(async (tx) => {
      await tx.bucket("orders").updateOne({ _id: id }, { $inc: { shipped: 1 } });
      await tx.events.ack(event);
    });
    waiting.get(id)?.();
    waiting.delete(id);
  });
  return {
    async run(id) {
      const shipped = new Promise<void>((resolve) => waiting.set(id, resolve));
      await tenant.transact(async (tx) => {
        await tx.bucket("stock").updateOne({ _id: id % ITEMS }, { $inc: { sold: 1 } });
        await tx.bucket("orders").insert({ _id: id, shipped: 0 });
        await tx.jobs.add(ship, id);
      });
      await shipped;
    },
    check: async (count) =>
      assert.equal(await tenant.bucket("orders").count({ shipped: 1 }), count),
  };
}

async function workflows(tenant: Tenant, concurrency: number): Promise<TenantLoad> {
  tenant.workflows.work(threeSteps, { concurrency });
  return {
    async run(id) {
      const handle = await tenant.workflows.start(threeSteps, `run-${id}`, id);
      assert.equal(await handle.result(), id + 3);
    },
    check: async (count) => {
      assert.equal(
        (await tenant.events.countRuns({ topic: "workflow.three-steps" })).completed,
        count,
      );
    },
  };
}

const loads: Readonly<Record<string, typeof orders>> = { orders, workflows };
export const tenantLoadNames = Object.keys(loads);

export async function measureTenants(
  address: string,
  options: TenantLoadOptions,
): Promise<TenantFigures> {
  const start = loads[options.load] ?? assert.fail(`Unknown load: use ${tenantLoadNames.join()}`);
  const callers = Math.ceil((options.callers ?? CALLERS) / options.tenants);
  const db = await connect(address);
  const progress = { done: 0, isOver: false };
  const runTenant = async (name: string): Promise<void> => {
    const load = await start(db.namespace(name), callers);
    let next = 0;
    const call = async (): Promise<void> => {
      for (; !progress.isOver; progress.done++) await load.run(next++);
    };
    await Promise.all(Array.from({ length: callers }, call));
    await load.check(next);
  };
  try {
    const names = Array.from({ length: options.tenants }, (_, n) => `tenant${n}`);
    for (const name of names) await db.namespaces.create(name);
    const [figures] = await Promise.all([observe(progress, options), ...names.map(runTenant)]);
    return figures;
  } finally {
    progress.isOver = true;
    await db.close();
  }
}

async function observe(
  progress: { readonly done: number; isOver: boolean },
  { warmUp, seconds, pids, limit }: TenantLoadOptions,
): Promise<TenantFigures> {
  const mark = () => ({ done: progress.done, at: performance.now(), used: pids.map(cpuMs) });
  while (progress.done < warmUp && !progress.isOver) await sleep(100);
  limit();
  const first = mark();
  do await sleep(seconds * 1000);
  while (progress.done === first.done && !progress.isOver);
  const last = mark();
  progress.isOver = true;
  const count = last.done - first.done;
  return {
    perSecond: (count * 1000) / (last.at - first.at),
    usByShard: last.used.map((ms, at) => ((ms - (first.used[at] ?? 0)) * 1000) / count),
  };
}
