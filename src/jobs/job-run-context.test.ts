import assert from "node:assert/strict";
import { test } from "node:test";
import { collectItems, openLibrary } from "../../test/support/library-database.ts";
import { CronosError } from "../base/errors.ts";
import type { EventDelivery } from "../engine/events/events-api.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { defineJob } from "./define-job.ts";
import { JobRunContext } from "./job-run-context.ts";
import type { JobStore } from "./job-store.ts";

test("children() yields all pages, and nothing for a job that is not a join", async (t) => {
  const db = await openLibrary(t);
  const part = defineJob<number, number>("part");
  const total = defineJob<void, unknown[]>("total");
  db.jobs.work(part, { concurrency: 50 }, (n) => n);
  db.jobs.work(total, {}, async (_, { children }) => {
    return (await collectItems(children())).map(({ result }) => result);
  });
  const numbers = Array.from({ length: 1001 }, (_, n) => n);
  const join = await db.jobs.batch(
    "b",
    numbers.map((n) => part.call(n)),
    // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
    { then: total.call() },
  );
  assert.deepEqual(await join.result(), numbers);
  assert.deepEqual(await (await db.jobs.add(total, undefined)).result(), []);
});

test("children() reads a page again after a lost connection", async () => {
  const failures = [new CronosError("UNAVAILABLE", "Connection was lost")];
  const items = [{ topic: "t", id: "1", state: "done" }];
  const listBatchChildren = async () => (failures[0] ? Promise.reject(failures.pop()) : { items });
  const clock = new SimulatedClock(0);
  const store = { clock, data: () => ({ events: { listBatchChildren } }) } as unknown as JobStore;
  const { signal } = new AbortController();
  const event = { meta: { "cronos.batch": "b" }, signal } as unknown as EventDelivery;
  assert.deepEqual(await collectItems(new JobRunContext(store, event, {}).children()), items);
});
