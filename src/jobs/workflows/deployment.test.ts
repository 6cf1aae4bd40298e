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
