import assert from "node:assert/strict";
import { test } from "node:test";
import { busyFor, dayMs, openLibrary } from "../../../test/support/library-database.ts";
import type { Engine } from "../../engine/engine.ts";
import type { RemoteTransaction } from "../../engine/library/async-transaction-api.ts";
import { defineWorkflow } from "./define-workflow.ts";
import type { StepError } from "./step-error.ts";

test("a step is retried after its backoff, and its last error can be caught", async (t) => {
  const db = await openLibrary(t);
  const start = db.clock.now();
  const days: number[] = [];
  const charge = async (tx: RemoteTransaction): Promise<void> => {
    days.push((db.clock.now() - start) / dayMs);
    await tx.keys().set("charged", 1);
    throw new Error("Declined");
  };
  const workflow = defineWorkflow("w", (flow) => {
    const retry = { attempts: 3, backoffMs: [dayMs, 3 * dayMs] };
    return flow.transact("charge", charge, retry).catch(String);
  });
  db.workflows.work(workflow);
  const handle = await db.workflows.start(workflow, "a", undefined);
  await db.clock.advance(5 * dayMs);
  assert.equal(await handle.result(), 'StepError: Step "charge" failed: Error: Declined');
  assert.deepEqual([days, await db.keys.get("charged")], [[0, 1, 4], undefined]);
});

test("a timeout depends on when the signal was sent, not on when a worker resumes", async (t) => {
  const db = await openLibrary(t);
  const workflow = defineWorkflow("w", async (flow) => [
    await flow.waitFor("paid", { timeoutMs: 1000 }),
    await flow.waitFor("paid", { timeoutMs: 0, name: "again" }),
  ]);
  const worker = db.workflows.work(workflow);
  const early = await db.workflows.start(workflow, "early", undefined);
  const late = await db.workflows.start(workflow, "late", undefined);
  await db.clock.advance(500);
  await worker.close();
  await db.workflows.signal(workflow, "early", "paid", 1);
  await db.clock.advance(dayMs);
  await db.workflows.signal(workflow, "late", "paid", 2);
  db.workflows.work(workflow);
  assert.deepEqual(
    [await early.result(), await late.result()],
    [
      [1, null],
      [null, 2],
    ],
  );
});

test("an attempt that hangs times out, frees its slot, and commits nothing", async (t) => {
  const db = await openLibrary(t);
  const signals: AbortSignal[] = [];
  const codeOf = ({ original }: StepError) => original.code;
  const hang = async (tx: RemoteTransaction): Promise<void> => {
    await tx.keys().set("written", 1);
    await busyFor(db, dayMs);
  };
  const workflow = defineWorkflow(
    "w",
    async (flow) => [
      await flow.step("a", ({ signal }) => busyFor(db, signals.push(signal) * dayMs)).catch(codeOf),
      await flow.transact("b", hang).catch(codeOf),
    ],
    { step: { timeoutMs: 500, attempts: 2 } },
  );
  db.workflows.work(workflow);
  const handle = await db.workflows.start(workflow, "a", undefined);
  await db.clock.advance(10_000);
  assert.deepEqual(await handle.result(), ["TIMEOUT", "TIMEOUT"]);
  assert.deepEqual(
    [signals.map(({ aborted }) => aborted), await db.keys.get("written")],
    [[true, true], undefined],
  );
  const attempts = (await db.workflows.get(workflow, "a"))?.steps[0]?.attempts;
  assert.deepEqual(
    attempts?.map(({ attempt }) => attempt),
    [1, 2],
  );
});

test("a tenant's run knows its namespace, and is warned once about the default one", async (t) => {
  const db = await openLibrary(t);
  const warn = t.mock.method(process, "emitWarning", () => {});
  await db.namespaces.create("a");
  const tenant = db.namespace("a");
  const workflow = defineWorkflow(
    "w",
    async (flow) => {
      await flow.transact("own", (tx) => tx.namespace(flow.namespace).bucket("orders").insert({}));
      await flow.step("check", (run) =>
        assert.deepEqual([run.namespace, warn.mock.callCount()], ["a", 0]),
      );
      for (const name of "xyz") await flow.transact(name, (tx) => tx.bucket("orders").insert({}));
    },
    { step: { attempts: 1 } },
  );
  tenant.workflows.work(workflow);
  await tenant.transact((tx) => void tx.bucket("orders").insert({}));
  await (
    await tenant.transact(async (tx) => tx.workflows.start(workflow, "r", undefined))
  ).result();
  const counts = [await tenant.bucket("orders").count(), await db.bucket("orders").count()];
  assert.deepEqual([...counts, warn.mock.callCount()], [2, 3, 1]);
});

const ownCancels = {
  "its run": (tx) => tx.workflows.cancel("inner", "outer/a/c"),
  "its parent": (tx) => tx.workflows.cancel("outer", "a"),
  "its parent's tag": (tx) => tx.events.cancel({ topic: "workflow.outer", meta: { user: "ann" } }),
} satisfies Record<string, (tx: RemoteTransaction) => unknown>;

for (const [target, cancel] of Object.entries(ownCancels)) {
  for (const kind of ["transact", "atomic"] as const) {
    test(`a ${kind} step that cancels ${target} fails at once, and says why`, async (t) => {
      const db = await openLibrary(t);
      let calls = 0;
      let failure = "";
      const close = (tx: RemoteTransaction) => {
        calls++;
        return [tx.keys().set("closed", 1), cancel(tx)];
      };
      const inner = defineWorkflow("inner", async (flow) => {
        const step =
          kind === "atomic"
            ? flow.atomic("close", close as never)
            : flow.transact("close", (tx) => Promise.all(close(tx)));
        await step.catch((error: unknown) => (failure = String(error)));
        await flow.step("cancel", () => db.workflows.cancel("outer", "a"));
      });
      const outer = defineWorkflow("outer", (flow) => flow.child("c", inner, undefined));
      db.workflows.work(inner);
      db.workflows.work(outer);
      const handle = await db.workflows.start(outer, "a", undefined, { meta: { user: "ann" } });
      await db.clock.advance(dayMs);
      assert.match(failure, /Nothing was stored, because the transaction cancels its own run/);
      assert.deepEqual([calls, await db.keys.get("closed")], [1, undefined]);
      await assert.rejects(handle.result(), { state: "cancelled" });
    });
  }
}

for (const kind of ["transact", "atomic"] as const) {
  test(`a ${kind} step waits for room under a limit on series, and uses no attempt`, async (t) => {
    const db = await openLibrary(t);
    // Limits are no part of the library's public type.
    const { limits } = db as unknown as Pick<Engine, "limits">;
    const subject = { kind: "databases", name: "usage" } as const;
    await db.series("usage").createDatabase();
    await db.series("usage").write("m,user=ann v=1");
    await limits.set(subject, { series: 1 });
    const line = "m,user=bob v=1";
    const workflow = defineWorkflow("w", async (flow) => {
      if (kind === "atomic") await flow.atomic("s", (tx) => [tx.series("usage").write(line)]);
      else await flow.transact("s", (tx) => tx.series("usage").write(line), { attempts: 1 });
    });
    db.workflows.work(workflow);
    await db.workflows.start(workflow, "a", undefined);
    await db.clock.advance(5000);
    assert.equal((await db.workflows.get(workflow, "a"))?.state, "waiting");
    await limits.set(subject, { series: 2 });
    await db.clock.advance(5000);
    assert.equal((await db.workflows.get(workflow, "a"))?.state, "completed");
  });
}
