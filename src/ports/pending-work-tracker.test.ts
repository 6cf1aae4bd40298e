import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { test } from "node:test";
import { scenarioPause } from "../../test/support/scenario-pause.ts";
import { PendingWorkTracker } from "./pending-work-tracker.ts";

const forEver = 600_000;

test("next() waits only for handlers and writes that are in progress", async () => {
  const work = new PendingWorkTracker();
  assert.equal(work.next(forEver), undefined);
  assert.equal(
    work.handle(() => 1),
    1,
  );
  assert.equal(work.next(forEver), undefined);
  const ends: (() => void)[] = [];
  const handler = work.handle(() => new Promise<void>((resolve) => ends.push(resolve)));
  work.write(new Promise((_, reject) => ends.push(() => reject(new Error("disk")))));
  for (const end of ends) {
    const next = work.next(forEver);
    assert.ok(next !== undefined);
    end();
    await next;
  }
  await handler;
  assert.equal(work.next(forEver), undefined);
});

test("a handler that sleeps on the clock is not awaited until it resumes", async () => {
  const work = new PendingWorkTracker();
  const resumes: (() => void)[] = [];
  let end = (): void => {};
  const handler = work.handle(async () => {
    await new Promise((resolve) => setImmediate(resolve));
    resumes.push(work.pause(), work.pause());
    await new Promise<void>((resolve) => (end = resolve));
  });
  await work.next(forEver);
  assert.equal(work.next(forEver), undefined);
  for (const resume of resumes) {
    assert.equal(work.next(forEver), undefined);
    resume();
    resume();
  }
  assert.ok(work.next(forEver) !== undefined);
  end();
  await handler;
  work.pause()();
});

test("clocks share one AsyncLocalStorage, and each pauses only its own handler", (t) => {
  const run = t.mock.method(AsyncLocalStorage.prototype, "run");
  const outer = new PendingWorkTracker();
  const inner = new PendingWorkTracker();
  void outer.handle(() => inner.handle(async () => void outer.pause()));
  assert.equal(outer.next(forEver), undefined);
  assert.ok(inner.next(forEver) !== undefined);
  assert.equal(new Set(run.mock.calls.map((call) => call.this)).size, 1);
});

test("stalled handlers are abandoned after the timeout, but writes are not", async () => {
  const work = new PendingWorkTracker();
  void work.handle(() => new Promise(() => {}));
  await work.next(1);
  assert.equal(work.next(forEver), undefined);
  void work.handle(() => new Promise(() => {}));
  let isWritten = false;
  // This work outlasts the timeout.
  work.write(scenarioPause(20).then(() => (isWritten = true)));
  await work.next(1);
  assert.equal(isWritten, true);
});
