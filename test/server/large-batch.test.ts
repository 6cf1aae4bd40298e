import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, defineJob } from "../../src/index.ts";
import { openNatsAccount } from "../support/nats-account.ts";
import { requireServer } from "../support/real-server.ts";
import { ServerCluster } from "../support/server-cluster.ts";

const total = 100_000;

test("a cluster joins a batch of 100,000 children", { timeout: 300_000 }, async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const cluster = await ServerCluster.start(await openNatsAccount(program), { flags: [] });
  t.after(() => cluster.close());
  await cluster.settled();
  const db = await connect(cluster.nodes.map(({ ready }) => ready.grpc));
  t.after(() => db.close({ timeoutMs: 0 }));
  const part = defineJob<number, number>("part", { retry: { attempts: 3 } });
  const sum = defineJob<void, number>("sum");
  const children = Array.from({ length: total }, (_, n) => part.call(n + 1));
  // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
  const join = await db.jobs.batch("large", children, { then: sum.call() });
  db.jobs.work(part, { concurrency: 1000 }, (n) => n);
  db.jobs.work(sum, {}, async (_, run) => {
    let all = 0;
    for await (const { result } of run.children()) all += Number(result);
    return all;
  });
  assert.equal(await join.result(), (total * (total + 1)) / 2);
  const counts = { total, done: total, dead: 0, cancelled: 0 };
  assert.deepEqual(await db.jobs.batchState("large"), counts);
  await db.close();
});
