/** Tests that no call of connect() on a tenant's existing topics needs the process of shard 0. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import type { RemoteDatabase } from "../../src/client/connect.ts";
import { libraryEventOperations } from "../../src/engine/operations/event-operations.ts";
import { runOperations } from "../../src/engine/operations/run-operations.ts";
import { connect, defineJob, defineWorkflow, PermanentError } from "../../src/index.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { awaitWithTimeout } from "../../src/ports/sleep.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { until } from "../support/until.ts";

type Tenant = ReturnType<RemoteDatabase["namespace"]>;

const later = { in: 3_600_000 };
const double = defineJob<number, number>("double");
const sum = defineJob<number, number>("sum");
const fail = defineJob<number>("fail", { deadLetterTopic: "failed" });
const approval = defineWorkflow("approval", async (flow, id: string) => {
  await flow.step("first", () => id);
  await flow.waitFor("approved");
  return id;
});
const keyedWith = (concurrency: number) =>
  defineWorkflow("keyed", async (_flow, id: string) => id, {
    key: (id) => id,
    perKey: { concurrency },
  });

async function first<T>(items: AsyncIterable<T>): Promise<T | undefined> {
  for await (const item of items) return item;
  return undefined;
}

/** Each name lists the operations that its function uses. `id` is a new number in each round. */
const calls: Record<string, (tenant: Tenant, id: string) => Promise<unknown>> = {
  "publish get eventState listPending reschedule cancel": async ({ events }, id) => {
    const selector = { topic: "plain", ids: [id] };
    await events.publish({ topic: "plain", id, payload: "x", ...later });
    assert.equal((await events.get("plain", id))?.id, id);
    assert.equal(await events.eventState("plain", id), "pending");
    assert.equal((await events.listPending({ topic: "plain" })).items.length, 1);
    assert.equal(await events.reschedule(selector, Date.now() + later.in), 1);
    assert.equal(await events.cancel(selector), 1);
  },
  "publishBatch rescheduleEvents cancelEvents": async ({ events }, id) => {
    const selector = { topic: "bulk", ids: [`${id}a`, `${id}b`] };
    await events.publishBatch(
      selector.ids.map((each) => ({ topic: "bulk", id: each, payload: "x", ...later })),
    );
    assert.equal((await events.rescheduleEvents(selector, Date.now() + later.in)).changed, 2);
    assert.equal((await events.cancelEvents(selector)).changed, 2);
  },
  "configureTopic pauseTopic runRetention replay": async ({ events }, id) => {
    await events.configureTopic("kept", { maxAttempts: 7 });
    await events.pauseTopic("kept", true);
    await events.runRetention({ topic: "kept" });
    await events.publish({ topic: "kept", id, payload: "x" });
    assert.equal((await first(events.replay({ topic: "kept" })))?.topic, "kept");
  },
  "listTopics listPartitions listGroups getGroup": async ({ events }) => {
    assert.ok((await events.listTopics()).some(({ topic }) => topic === "sum"));
    for (const topic of ["sum", undefined]) {
      assert.notEqual((await events.listPartitions(topic)).length, 0);
      assert.notEqual((await events.listGroups(topic)).length, 0);
    }
    assert.notEqual((await events.getGroup("workers")).length, 0);
  },
  "createGroup pauseGroup limitGroup listBlockedKeys seekGroup deleteGroup": async (
    { events },
    group,
  ) => {
    await events.createGroup(group, "grouped");
    await events.pauseGroup(group, "grouped", true);
    await events.limitGroup(group, "grouped", { concurrency: 1 });
    await events.listBlockedKeys({ topic: "grouped", group });
    await events.seekGroup(group, "grouped", { position: "latest" });
    assert.ok(await events.deleteGroup(group, "grouped"));
  },
  "schedule previewSchedule listSchedules pauseSchedule runSchedule deleteSchedule": async (
    { events },
    name,
  ) => {
    const cron = "* * * * * *";
    await events.previewSchedule({ cron });
    await events.schedule({ topic: "ticks", name, cron, payload: "x" });
    for (const topic of ["ticks", undefined])
      assert.equal((await events.listSchedules(topic)).length, 1);
    for await (const event of events.subscribe({ topic: "ticks", group: "clock" })) {
      await event.ack();
      if (event.id.startsWith(`${name}@`)) break;
    }
    await events.pauseSchedule("ticks", name, true);
    await events.runSchedule("ticks", name);
    assert.ok(await events.deleteSchedule("ticks", name));
  },
  "subscribe without a group": async ({ events }, id) => {
    const received = first(events.subscribe({ topic: "news" }));
    let count = 0;
    await until(async () => {
      await events.publish({ topic: "news", id: `${id} ${count++}`, payload: "x" });
      return awaitWithTimeout(new RealClock(), 100, received);
    });
  },
  "work setFailurePolicy result listDeadLetters redriveDeadLetters purgeDeadLetters": async ({
    jobs,
    events,
  }) => {
    const job = await jobs.add(fail, 1);
    const worker = jobs.work(fail, { onFailure: () => {} }, () =>
      Promise.reject(new PermanentError("no")),
    );
    await assert.rejects(job.result(), /failed/);
    assert.equal((await events.listDeadLetters({ topic: "fail" })).items.length, 1);
    assert.equal(await events.redriveDeadLetters({ topic: "fail" }), 1);
    await assert.rejects(job.result(), /failed/);
    assert.equal(await events.purgeDeadLetters({ topic: "fail" }), 1);
    await worker.close();
  },
  "job.cancel": async ({ jobs }) => assert.ok(await (await jobs.add(double, 1, later)).cancel()),
  "jobs.batch reportProgress listBatchChildren getBatch listBatches": async (
    { jobs, events },
    id,
  ) => {
    // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
    const join = await jobs.batch(id, [double.call(1), double.call(2)], { then: sum.call(0) });
    assert.equal(await join.result(), 6);
    assert.equal((await jobs.batchState(id)).done, 2);
    assert.equal((await events.listBatches()).items[0]?.id, id);
  },
  workflows: async ({ workflows }, id) => {
    const run = await workflows.start(approval, id, id);
    await workflows.signal(approval, id, "approved", {});
    assert.equal(await run.result(), id);
    assert.equal(await first(run.stream()), undefined);
    assert.equal((await workflows.get(approval, id))?.state, "completed");
    assert.notEqual((await workflows.list(approval)).items.length, 0);
    assert.equal(await workflows.retry(approval, id), false);
    await (await workflows.fork(approval, id, { id: `fork${id}`, from: "first" })).cancel();
  },
  "tx.workflows": async (tenant, id) => {
    await tenant.transact(async ({ workflows }) => {
      for (const each of [`a${id}`, `b${id}`]) await workflows.start(approval, each, each);
    });
    await tenant.transact(async ({ workflows }) => {
      assert.ok(await workflows.signal(approval, `a${id}`, "approved", {}));
      assert.ok(await workflows.cancel(approval, `b${id}`));
    });
  },
  "the setup of a keyed workflow": async ({ workflows }, id) => {
    const keyed = keyedWith(Number(id));
    const worker = workflows.work(keyed);
    assert.equal(await (await workflows.start(keyed, id, id)).result(), id);
    await worker.close();
  },
};

test("the table has every operation on events that does not belong to shard 0", () => {
  const covered = new Set([
    ...Object.keys(calls).join(" ").split(" "),
    ...Object.keys(runOperations),
  ]);
  const others = Object.keys(libraryEventOperations).filter((name) => !covered.has(name));
  assert.deepEqual(others, ["deleteTopic", "schedulerStatus"]);
});

test("calls on a tenant's events work while shard 0 is frozen or down", async (t) => {
  const server = await shardedServers(t).start(["--processes", "2"]);
  await server.logged("All keys are on their shards", "ever");
  await using db = await connect(must(server.ready.grpc));
  // The two namespaces get different homes, and the first one gets shard 0.
  for (const name of ["first", "acme"]) await db.namespaces.create(name);
  const tenant = db.namespace("acme");
  for (const topic of ["double", "sum", "grouped"]) {
    await tenant.events.configureTopic(topic, {});
    await tenant.events.createGroup("workers", topic);
  }
  tenant.workflows.work(approval);
  tenant.jobs.work(double, {}, (n, run) => run.progress(1).then(() => 2 * n));
  tenant.jobs.work(sum, {}, async (start, run) => {
    let total = start;
    for await (const { result } of run.children()) total += Number(result);
    return total;
  });
  let rounds = 0;
  const unfinished = new Set<string>();
  const round = () => {
    const id = String(++rounds);
    return Promise.all(
      Object.entries(calls).map(([name, call]) => {
        unfinished.add(name);
        return call(tenant, id).then(() => unfinished.delete(name));
      }),
    );
  };
  const meta = must(server.shards[0]?.pid);
  await round();

  // The client needs shard 0 until it has located the topics.
  await until(async () => {
    await round();
    process.kill(meta, "SIGSTOP");
    const done = round();
    const early = awaitWithTimeout(new RealClock(), 4_000, done);
    await early.finally(() => process.kill(meta, "SIGCONT"));
    if (unfinished.size > 0) t.diagnostic(`Waited for shard 0: ${[...unfinished].join(", ")}`);
    await done;
    return early;
  });

  // This round gives the home time to renew its lease.
  await round();
  // The stopped supervisor cannot restart shard 0.
  server.signal("SIGSTOP");
  process.kill(meta, "SIGKILL");
  await round().finally(() => server.signal("SIGCONT"));
  await server.logged('"shard":0,"process"');
  await round();
});
