import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  busyFor,
  dayMs,
  ignoreFailures,
  openLibrary,
} from "../../../test/support/library-database.ts";
import { PermanentError } from "../../base/permanent-error.ts";
import { defineWorkflow } from "./define-workflow.ts";
import type { Flow } from "./flow-api.ts";

type MemoryDatabase = Awaited<ReturnType<typeof openLibrary>>;

/** Starts a run that charges and then calls `rest`, and deploys code that can undo the charge. */
async function deployUndo(t: TestContext, rest: (flow: Flow, db: MemoryDatabase) => unknown) {
  const db = await openLibrary(t);
  const log: string[] = [];
  const define = (version: number) => {
    const options = version === 0 ? {} : { undo: () => log.push("refund") };
    const run = async (flow: Flow) => {
      await flow.step("charge", () => log.push("charge"), options);
      await rest(flow, db);
    };
    return defineWorkflow("w", run, { version, timeoutMs: dayMs });
  };
  const old = db.workflows.work(define(0), ignoreFailures);
  await db.workflows.start(define(0), "1", undefined);
  await db.clock.advance(10);
  await old.close({ timeoutMs: 0 });
  db.workflows.work(define(1), ignoreFailures);
  await db.clock.advance(10_000);
  return { db, log, state: async () => (await db.workflows.get("w", "1"))?.state };
}

const wait = (flow: Flow) => flow.waitFor("go");
const fail = () => Promise.reject(new PermanentError("No"));

test("cancel() runs an undo that a later version has added", async (t) => {
  for (const rest of [wait, fail]) {
    const { db, log, state } = await deployUndo(t, rest);
    assert.equal(await db.workflows.cancel("w", "1"), true);
    await db.clock.advance(10);
    assert.deepEqual([log, await state()], [["charge", "refund"], "cancelled"]);
  }
});

test("a timeout runs an undo that a later version has added", async (t) => {
  const { db, log, state } = await deployUndo(t, wait);
  await db.clock.advance(dayMs);
  assert.deepEqual([log, await state()], [["charge", "refund"], "cancelled"]);
});

test("cancel() aborts the running step of an older run at once, and then undoes", async (t) => {
  const signals: AbortSignal[] = [];
  const { db, log, state } = await deployUndo(t, async (flow, own) => {
    await flow.sleep("pause", 1000);
    await flow.step("slow", ({ signal }) => (signals.push(signal), busyFor(own, 60_000)));
  });
  await db.workflows.cancel("w", "1");
  await db.clock.advance(10);
  assert.deepEqual(
    signals.map(({ aborted }) => aborted),
    [true],
  );
  await db.clock.advance(60_000);
  assert.deepEqual([log, await state()], [["charge", "refund"], "cancelled"]);
});

test("cancel() does not undo a failed run whose catch block has run steps", async (t) => {
  const { db, log, state } = await deployUndo(t, async (flow) => {
    await flow.step("ship", fail).finally(() => flow.step("refund by hand", () => {}));
  });
  await db.workflows.cancel("w", "1");
  await db.clock.advance(10);
  assert.deepEqual([log, await state()], [["charge"], "cancelled"]);
});

/** Each run waits for a signal. The definitions differ in their key and its limit. */
async function openLimited(t: TestContext) {
  const db = await openLibrary(t);
  const begun: string[] = [];
  const run = async (flow: Flow) => {
    await flow.step("begin", () => begun.push(flow.id));
    await flow.waitFor("end");
  };
  let workflow = defineWorkflow("w", run);
  let worker: { close(): Promise<void> } | undefined;
  const thenWork = async (change: Promise<unknown>): Promise<void> => {
    await change;
    await db.clock.advance(10);
  };
  return {
    begun,
    async deploy(options: { key?: () => string; perKey?: { runs: number } }) {
      await worker?.close();
      workflow = defineWorkflow("w", run, options);
      worker = db.workflows.work(workflow, { concurrency: 50 });
      await db.clock.advance(10);
    },
    closeWorker: () => worker?.close(),
    start: (ids: string[]) =>
      thenWork(Promise.all(ids.map((id) => db.workflows.start(workflow, id, undefined)))),
    end: (ids: string[]) =>
      thenWork(Promise.all(ids.map((id) => db.workflows.signal(workflow, id, "end")))),
  };
}

const key = () => "k";
/** More than one operation handles. */
const manyIds = Array.from({ length: 130 }, (_, n) => String(n).padStart(3, "0"));

for (const [name, before] of Object.entries({ "a key": { key }, "no key": {} })) {
  test(`a new limit per key counts the waiting runs that had ${name}`, async (t) => {
    const { begun, deploy, start, end } = await openLimited(t);
    await deploy(before);
    await start(manyIds);
    await deploy({ key, perKey: { runs: 1 } });
    await start(["new"]);
    await end(manyIds.slice(0, -1));
    assert.ok(!begun.includes("new"));
    await end(manyIds.slice(-1));
    assert.deepEqual(begun.toSorted(), [...manyIds, "new"]);
  });
}

test("a raised or removed limit per key admits the queued runs, in order", async (t) => {
  const { begun, deploy, start } = await openLimited(t);
  await deploy({ key, perKey: { runs: 1 } });
  await start(manyIds);
  await deploy({ key, perKey: { runs: 3 } });
  assert.deepEqual(begun.toSorted(), manyIds.slice(0, 3));
  await deploy({});
  assert.deepEqual(begun.toSorted(), manyIds);
});

test("a lowered limit per key also holds back the runs that were queued before", async (t) => {
  const { begun, deploy, start, end } = await openLimited(t);
  await deploy({ key, perKey: { runs: 2 } });
  await start(["a", "b", "c"]);
  await deploy({ key, perKey: { runs: 1 } });
  await end(["a"]);
  assert.deepEqual(begun.toSorted(), ["a", "b"]);
  await end(["b"]);
  assert.deepEqual(begun.toSorted(), ["a", "b", "c"]);
});

test("an undo that was added also runs while an older worker is still there", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  let refunds = 0;
  const define = (version: number) => {
    const options = version === 0 ? {} : { undo: () => refunds++ };
    const run = (flow: Flow) => flow.step("charge", () => {}, options).then(() => wait(flow));
    return defineWorkflow("w", run, { version });
  };
  const ids = manyIds.slice(0, 10);
  workflows.work(define(0));
  for (const id of ids) await workflows.start(define(0), id, undefined);
  await clock.advance(10);
  workflows.work(define(1));
  await clock.advance(10);
  for (const id of ids) await workflows.cancel("w", id);
  await clock.advance(600_000);
  assert.equal(refunds, ids.length);
});

test("an older worker neither removes nor bypasses the limit of a newer one", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  const old = defineWorkflow("w", wait);
  let begun = 0;
  const run = (flow: Flow) => flow.step("begin", () => begun++).then(() => wait(flow));
  workflows.work(defineWorkflow("w", run, { version: 1, key, perKey: { runs: 1 } }));
  await clock.advance(10);
  workflows.work(old);
  await clock.advance(10);
  for (const id of manyIds.slice(0, 10)) await workflows.start(old, id, undefined);
  await clock.advance(600_000);
  const { items } = await workflows.list("w", { version: 1 });
  assert.deepEqual([begun, items.length], [1, 10]);
});

test("any signal lets newer code continue a run that older code has suspended", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  const define = (signals: string[]) => {
    const run = (flow: Flow) => flow.select("next", { signals });
    return defineWorkflow("w", run, { version: signals.length });
  };
  workflows.work(define(["pay"]));
  await workflows.start(define(["pay"]), "1", undefined);
  await clock.advance(10);
  workflows.work(define(["pay", "close"]));
  await clock.advance(10);
  await workflows.signal("w", "1", "close");
  await clock.advance(600_000);
  assert.deepEqual((await workflows.get("w", "1"))?.result, { signal: "close", data: null });
});

test("a key or schema that refuses the input of a begun run does not prevent its undo", async (t) => {
  const refuse = () => assert.fail("No customer");
  const validate = () => ({ issues: [{ message: "No customer" }] });
  const schema = { "~standard": { version: 1, vendor: "test", validate } } as const;
  for (const added of [{ key: refuse, perKey: { runs: 1 } }, { schema }]) {
    const { workflows, clock } = await openLibrary(t);
    let refunds = 0;
    const run = (flow: Flow) =>
      flow.step("charge", () => {}, { undo: () => refunds++ }).then(() => wait(flow));
    const old = workflows.work(defineWorkflow("w", run));
    await workflows.start(defineWorkflow("w", run), "1", undefined);
    await clock.advance(10);
    await old.close();
    workflows.work(defineWorkflow<unknown, unknown>("w", run, added), ignoreFailures);
    await clock.advance(10);
    assert.equal((await workflows.get("w", "1"))?.state, "waiting");
    await workflows.cancel("w", "1");
    await clock.advance(60_000);
    assert.equal(refunds, 1);
  }
});

for (const when of ["before", "right after"]) {
  test(`a run that starts ${when} the first worker with a limit waits for begun runs`, async (t) => {
    const { workflows, clock } = await openLibrary(t);
    const begun: string[] = [];
    const run = (flow: Flow) =>
      flow.step("begin", () => begun.push(flow.id)).then(() => wait(flow));
    const old = workflows.work(defineWorkflow("w", run));
    await workflows.start(defineWorkflow("w", run), "old", undefined);
    await clock.advance(10);
    await old.close();
    const limited = defineWorkflow("w", run, { version: 1, key, perKey: { runs: 1 } });
    if (when === "right after") workflows.work(limited, { concurrency: 5 });
    for (const id of ["a", "b"]) await workflows.start(limited, id, undefined);
    if (when === "before") workflows.work(limited, { concurrency: 5 });
    for (const expected of [["old"], ["old", "a"], ["old", "a", "b"]]) {
      await clock.advance(10);
      assert.deepEqual(begun, expected);
      await workflows.signal("w", String(expected.at(-1)), "go");
    }
  });
}

test("a run that fails on an older worker is undone by a newer one", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  let refunds = 0;
  const define = (version: number) => {
    const options = version === 0 ? {} : { undo: () => refunds++ };
    const run = (flow: Flow) => flow.step("charge", () => {}, options).then(fail);
    return defineWorkflow("w", run, { version });
  };
  for (const version of [1, 0]) workflows.work(define(version), ignoreFailures);
  const ids = manyIds.slice(0, 10);
  for (const id of ids) await workflows.start(define(0), id, undefined);
  await clock.advance(600_000);
  const { items } = await workflows.list("w", { state: "failed" });
  assert.deepEqual([refunds, items.length], [ids.length, ids.length]);
});

test("a lowered limit per key applies to due runs that no worker has taken", async (t) => {
  const { begun, deploy, closeWorker, start } = await openLimited(t);
  await deploy({ key, perKey: { runs: 3 } });
  await closeWorker();
  await start(["a", "b", "c"]);
  await deploy({ key, perKey: { runs: 1 } });
  assert.equal(begun.length, 1);
});

test("a new limit per key counts a run whose steps are being undone", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  const log: string[] = [];
  let failuresLeft = 2;
  const undo = () => (failuresLeft-- > 0 ? assert.fail("Try again") : log.push("refund"));
  const run = async (flow: Flow) => {
    await flow.step("charge", () => log.push(`charge ${flow.id}`), { undo });
    await wait(flow);
  };
  const old = workflows.work(defineWorkflow("w", run), ignoreFailures);
  await workflows.start(defineWorkflow("w", run), "old", undefined);
  await clock.advance(10);
  await workflows.cancel("w", "old");
  await clock.advance(10);
  await old.close();
  const limited = defineWorkflow("w", run, { version: 1, key, perKey: { runs: 1 } });
  workflows.work(limited, { ...ignoreFailures, concurrency: 5 });
  await workflows.start(limited, "new", undefined);
  await clock.advance(60_000);
  assert.deepEqual(log, ["charge old", "refund", "charge new"]);
});

test("an older worker does not change the limits per key of a newer one", async (t) => {
  const { workflows, events, clock } = await openLibrary(t);
  for (const [version, concurrency] of [
    [1, 1],
    [0, 5],
  ] as const) {
    workflows.work(defineWorkflow("w", wait, { version, key, perKey: { concurrency } }));
    await clock.advance(10);
  }
  const [group] = await events.listGroups("workflow.w");
  assert.equal(group?.limits?.perKey?.concurrency, 1);
});

test("a limit per key counts a run whose failed undo is repeated", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  const log: string[] = [];
  let failuresLeft = 3;
  const undo = () => (failuresLeft-- > 0 ? assert.fail("Try again") : log.push("refund"));
  const run = async (flow: Flow) => {
    await flow.step("charge", () => log.push(`charge ${flow.id}`), { undo, attempts: 2 });
    await wait(flow);
  };
  const limited = defineWorkflow("w", run, { key, perKey: { runs: 1 } });
  workflows.work(limited, { ...ignoreFailures, concurrency: 5 });
  await workflows.start(limited, "old", undefined);
  for (const _ of ["fails", "is repeated"]) {
    await clock.advance(10_000);
    await workflows.cancel("w", "old");
  }
  await workflows.start(limited, "new", undefined);
  await clock.advance(10_000);
  assert.deepEqual(log, ["charge old", "refund", "charge new"]);
});

test("an added undo applies although a step was added before it", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  const log: string[] = [];
  const define = (version: number) => {
    const run = async (flow: Flow) => {
      if (version > 0) await flow.step("check", () => log.push("check"));
      else await flow.step("removed", () => {});
      const options = version > 0 ? { undo: () => log.push("refund") } : {};
      await flow.step("charge", () => log.push("charge"), options);
      await wait(flow);
    };
    return defineWorkflow("w", run, { version });
  };
  const old = workflows.work(define(0));
  await workflows.start(define(0), "1", undefined);
  await clock.advance(10);
  await old.close();
  workflows.work(define(1));
  await clock.advance(10);
  await workflows.cancel("w", "1");
  await clock.advance(10);
  assert.deepEqual(
    [log, (await workflows.get("w", "1"))?.state],
    [["charge", "refund"], "cancelled"],
  );
});
