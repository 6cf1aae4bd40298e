import assert from "node:assert/strict";
import { test } from "node:test";
import {
  busyFor,
  dayMs,
  ignoreFailures,
  latch,
  openLibrary,
} from "../../../test/support/library-database.ts";
import { scenarioPause } from "../../../test/support/scenario-pause.ts";
import { defineWorkflow } from "./define-workflow.ts";

test("a race has the same winner each time the run continues", async (t) => {
  const db = await openLibrary(t);
  const winners: unknown[] = [];
  const workflow = defineWorkflow("w", async (flow) => {
    const slow = flow.step("slow", () => busyFor(db, 5000).then(() => "slow"));
    winners.push(await Promise.race([slow, flow.sleep("limit", 1000).then(() => "limit")]));
    await slow;
    await flow.sleep("later", dayMs);
  });
  db.workflows.work(workflow);
  await db.workflows.start(workflow, "a", undefined);
  await db.clock.advance(2 * dayMs);
  assert.deepEqual(winners, ["limit", "limit"]);
});

test("a closing worker hands its run over between steps, to code that has changed", async (t) => {
  const db = await openLibrary(t);
  const ran: string[] = [];
  const version = (names: readonly string[]) => {
    return defineWorkflow("w", async (flow) => {
      for (const name of names) await flow.step(name, () => busyFor(db, ran.push(name)));
    });
  };
  const old = db.workflows.work(version(["a", "b", "removed"]));
  const handle = await db.workflows.start(version([]), "r", undefined);
  await db.clock.advance(1);
  await Promise.all([old.close(), db.clock.advance(10)]);
  db.workflows.work(version(["b", "new", "a"]));
  await db.clock.advance(10);
  await handle.result();
  assert.deepEqual(ran, ["a", "b", "new"]);
});

test("simulated time waits for a step that does real work", async (t) => {
  const db = await openLibrary(t);
  const workflow = defineWorkflow("w", async (flow) => {
    const work = flow.step("work", () => scenarioPause(30).then(() => "work"));
    return Promise.race([work, flow.sleep("limit", 1000)]);
  });
  db.workflows.work(workflow);
  const handle = await db.workflows.start(workflow, "a", undefined);
  await db.clock.advance(dayMs);
  assert.equal(await handle.result(), "work");
});

test("a step that is reached after the run began to wait causes a warning", async (t) => {
  const db = await openLibrary(t);
  const warn = t.mock.method(process, "emitWarning", () => {});
  const outside = latch();
  const workflow = defineWorkflow("late", async (flow) => {
    const approval = flow.waitFor("approved");
    await outside.opened;
    await flow.step("ask", () => 1);
    await approval;
  });
  db.workflows.work(workflow);
  await db.workflows.start(workflow, "a", undefined);
  await db.clock.advance(0);
  outside.open();
  await db.clock.advance(0);
  assert.match(String(warn.mock.calls[0]?.arguments[0]), /step "ask".*promise that is no step/);
});

test("a helper that rejects before it is awaited fails only its run", async (t) => {
  const db = await openLibrary(t);
  const workflow = defineWorkflow("w", async (flow, where: string) => {
    const notify = async (): Promise<void> => {
      assert.notEqual(where, "before");
      await flow.step("mail", () => assert.notEqual(where, "in"), { attempts: 1 });
      assert.notEqual(where, "after");
    };
    const mail = notify();
    await flow.step("slow", () => busyFor(db, 100));
    await flow.sleep("nap", 100);
    await flow.step("later", () => {});
    await mail;
  });
  db.workflows.work(workflow, ignoreFailures);
  for (const where of ["before", "in", "after"]) {
    const handle = await db.workflows.start(workflow, where, where);
    await db.clock.advance(1000);
    await assert.rejects(handle.result(), { state: "failed", message: new RegExp(`'${where}'`) });
    assert.equal((await db.workflows.get(workflow, where))?.needsForce, undefined);
  }
});
