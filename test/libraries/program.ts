/**
 * The TypeScript side of the scenarios: `program.js work NAME,…` is a worker, and `program.js produce`
 * answers the requests of stage.ts. clients/python/tests/scenario_*.py define the same in Python.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { must } from "../../src/base/assert.ts";
import type * as Library from "../../src/index.ts";
import type { Job, RemoteTransaction, Run } from "../../src/index.ts";
import { until } from "../support/until.ts";
import type { ProducerRequest, ProgramSettings } from "./stage.ts";

// The package's bundle starts three times as fast as its modules.
const bundle = new URL("../../lib/index.js", import.meta.url).href;
const { connect, defineJob, defineWorkflow, JobError, PermanentError } = (await import(
  bundle
)) as typeof Library;

type Data = Record<string, never>;

const settings = JSON.parse(process.env["SCENARIO"] ?? "") as ProgramSettings;
const { password, caFile, namespace } = settings;
const db = await connect(settings.grpc, {
  ...(password !== undefined && { password }),
  ...(caFile !== undefined && { tls: { ca: readFileSync(caFile, "utf8") } }),
});
const scope = db.namespace(namespace);
const retry = { attempts: 3, backoffMs: 10 };

const isClosed = (gate: string): boolean => existsSync(join(settings.gates, gate));

async function pass(gate: string, signal: AbortSignal): Promise<void> {
  await until(() => !isClosed(gate) || signal.aborted);
  if (!signal.aborted) return;
  console.log(`${gate} aborted`);
  throw signal.reason;
}

async function hold(_data: Data, { event, attempt, signal }: Run): Promise<number> {
  console.log(`${event.id} attempt ${attempt}`);
  await pass(event.id, signal);
  return attempt;
}

function increment(tx: RemoteTransaction, key: string, by: number): Promise<number> {
  return tx.namespace(namespace).keys().increment(key, BigInt(by)).then(Number);
}

const handlers: Record<string, (data: never, run: Run) => unknown> = {
  echo: (data) => data,
  add: ({ x, y }: { x: number; y: number }) => x + y,
  describe: (_data, { event, attempt }) => ({ id: event.id, attempt, tags: event.meta }),
  hold,
  leased: hold,
  serial: hold,
  report: async (_data, run) => {
    await run.progress({ percent: 50 });
    await pass(run.event.id, run.signal);
    return "ready";
  },
  flaky: ({ failures }: { failures: number }, { attempt }) => {
    if (attempt <= failures) throw new Error(`Attempt ${attempt} has failed`);
    return attempt;
  },
  refuse: () => {
    throw new PermanentError("The card has expired");
  },
  refused: (_data, { event }) => event.meta["cronos.attempts"],
  pay: ({ amount }: { amount: number }, run) => {
    return scope.transact(async (tx) => {
      const paid = await increment(tx, `paid:${run.event.id}`, amount);
      await tx.events.ack(run.event, { result: JSON.stringify(paid) });
      console.log(`${run.event.id} attempt ${run.attempt}`);
      await pass(run.event.id, run.signal);
    });
  },
  ship: async ({ order }: { order: string }) => {
    return (await scope.bucket("orders").findOne({ _id: order }))?.["item"];
  },
};
const policies: Record<string, object> = {
  flaky: { retry },
  refuse: { deadLetterTopic: "refused" },
};
const job = (name: string): Job<unknown, unknown> => defineJob(name, policies[name] ?? {});

const double = defineWorkflow("double", (flow, { n }: { n: number }) => {
  return flow.step("double", () => 2 * n);
});

const workflows = [
  double,
  defineWorkflow("order", async (flow, { amount }: { amount: number }) => {
    const charged = await flow.transact("charge", (tx) => increment(tx, flow.id, amount));
    const key = await flow.step("label", async (step) => {
      console.log(`${flow.id} label ${step.key}`);
      await pass(flow.id, step.signal);
      return step.key;
    });
    await flow.sleep("pause", 20);
    const approver = await flow.waitFor("approve");
    const doubled = await flow.child("child", double, { n: amount });
    const sum = await flow.job("sum", job("add"), { x: doubled, y: 1 });
    return { charged, key, approver, sum };
  }),
  defineWorkflow("saga", async (flow) => {
    await flow.transact("reserve", (tx) => increment(tx, flow.id, 1), {
      undo: (_result, tx) => increment(tx, flow.id, -1),
    });
    await flow.step("charge", ({ key }) => key, {
      undo: (key) => console.log(`${flow.id} refund ${key}`),
    });
    await flow.waitFor("go");
    const ship = ({ attempt }: { attempt: number }): string => {
      console.log(`${flow.id} ship ${attempt}`);
      if (isClosed(flow.id)) throw new Error("No address");
      return "shipped";
    };
    return flow.step("ship", ship, retry);
  }),
  defineWorkflow("careful", async (flow) => {
    try {
      await flow.step("ship", () => {
        if (isClosed(flow.id)) throw new PermanentError("No address");
      });
    } catch (error) {
      await flow.step("refund", () => {});
      throw error;
    }
  }),
  defineWorkflow("fanout", (flow, { name, inputs }: { name: string; inputs: unknown[] }) => {
    return Promise.all(inputs.map((data, at) => flow.job(`part/${at}`, job(name), data)));
  }),
  defineWorkflow<{ items: unknown[] }, unknown[]>("cart", async (flow, { items }) => {
    const next = await flow.select("next", { signals: ["add", "checkout"] });
    return next?.signal === "add" ? flow.restart({ items: [...items, next.data] }) : items;
  }),
  defineWorkflow("impatient", async (flow) => {
    return (await flow.waitFor("answer", { timeoutMs: 20 })) === undefined ? "late" : "answered";
  }),
];

function work(names: readonly string[]): void {
  for (const name of names) {
    const options = { concurrency: name === "serial" ? 1 : 8, onFailure: () => {} };
    const workflow = workflows.find((each) => each.name === name);
    if (workflow !== undefined) scope.workflows.work(workflow as typeof double, options);
    else scope.jobs.work(job(name), options, must(handlers[name]) as () => unknown);
  }
  process.once("SIGTERM", () => void db.close());
}

/** Takes an item from the stock, stores the order and adds its job, or does none of that. */
function buy(order: string, item: string): Promise<unknown> {
  return scope.transact(
    async (tx) => {
      await tx.bucket("orders").insert({ _id: order, item });
      await tx.jobs.add(job("ship"), { order }, { id: order });
      if ((await increment(tx, `stock:${item}`, -1)) < 0) throw new Error("Sold out");
    },
    { retryMs: 120_000 },
  );
}

async function answer({ action, name, id = "", data, options = {} }: ProducerRequest) {
  const workflow = workflows.find((each) => each.name === name) as typeof double | undefined;
  const handle = () => {
    return workflow ? scope.workflows.handle(workflow, id) : scope.jobs.handle(job(name), id);
  };
  switch (action) {
    case "send":
      if (workflow) return (await scope.workflows.start(workflow, id, (data ?? {}) as never)).id;
      return (await scope.jobs.add(job(name), data ?? {}, { id, ...options })).id;
    case "result":
      return handle().result();
    case "progress":
      for await (const report of handle().progress()) return report;
      return undefined;
    case "cancel":
      return handle().cancel();
    case "signal":
      return scope.workflows.signal(name, id, must(options.signal), data);
    case "retry":
      return scope.workflows.retry(name, id, { force: options.force ?? false });
    case "schedule": {
      const payload = JSON.stringify(data);
      await scope.events.schedule({ topic: name, name: id, cron: "@every 1s", payload });
      return undefined;
    }
    case "buy":
      return buy(id, name);
  }
}

if (process.argv[2] === "work") work(must(process.argv[3]).split(","));
else {
  createInterface(process.stdin).on("line", (line) => {
    const [number, request] = JSON.parse(line) as [number, ProducerRequest];
    answer(request).then(
      (value) => console.log(JSON.stringify({ number, value: value ?? null })),
      (error: Error) => {
        const state = error instanceof JobError ? `${error.state}: ` : "";
        console.log(JSON.stringify({ number, error: state + error.message }));
      },
    );
  });
}
