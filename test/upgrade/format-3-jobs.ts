/** Jobs, a batch and workflow runs that an earlier release began, and the current one finishes. */
import assert from "node:assert/strict";
import type * as cronosdb from "../../src/index.ts";
import type { Database } from "../../src/index.ts";
import { untilEqual } from "../support/until.ts";

/** The package of the release that runs the code. */
export type Release = typeof cronosdb;

/** A duration long enough that nothing expires or wakes up while the archive is in use. */
export const KEPT_MS = 30 * 365 * 86_400_000;
const runStates = {
  finished: "completed",
  sleeping: "waiting",
  signalled: "waiting",
  parent: "waiting",
  broken: "failed",
} as const;

function define({ defineJob, defineWorkflow, PermanentError }: Release, isFixed: boolean) {
  const options = { retentionMs: KEPT_MS };
  const review = defineWorkflow("review", (flow, _input: null) => flow.waitFor("verdict"), options);
  const signup = defineWorkflow(
    "signup",
    async (flow, kind: string): Promise<unknown> => {
      const author = await flow.step("author", () => (isFixed ? "new release" : "old release"));
      await flow.transact("count", async (tx) => void (await tx.keys().increment("signups")));
      if (kind === "sleeping") await flow.sleep("trial", KEPT_MS);
      if (kind === "signalled") return [await flow.waitFor("second"), await flow.waitFor("first")];
      if (kind === "parent") return flow.child("check", review, null);
      await flow.step("welcome", () => {
        if (kind === "broken" && !isFixed) throw new PermanentError("No address");
      });
      return author;
    },
    options,
  );
  return {
    review,
    signup,
    square: defineJob<number, number>("square"),
    negate: defineJob<number, number>("negate"),
    collect: defineJob<null, number[]>("collect"),
  };
}

export async function writeJobs(db: Database, release: Release): Promise<void> {
  const { review, signup, square, negate, collect } = define(release, false);
  for (const topic of ["square", "negate", "collect", "workflow.signup", "workflow.review"]) {
    await db.events.configureTopic(topic, { retentionMs: 0, dedupTtlMs: KEPT_MS });
  }
  const workers = [
    db.jobs.work(square, {}, (n) => n * n),
    db.workflows.work(signup, { onFailure: () => {} }),
    db.workflows.work(review),
  ];
  await (await db.jobs.add(square, 9, { id: "finished" })).result();
  await db.jobs.add(negate, 9, { id: "waiting" });
  // oxlint-disable-next-line unicorn/no-thenable -- the name of the option
  await db.jobs.batch("half", [square.call(3), negate.call(3)], { then: collect.call(null) });
  await untilEqual(async () => (await db.jobs.batchState("half"))?.done, 1);
  for (const [id, state] of Object.entries(runStates)) {
    await db.workflows.start(signup, id, id);
    if (id === "signalled") await db.workflows.signal(signup, id, "first", "before");
    await untilEqual(async () => (await db.workflows.get(signup, id))?.state, state);
  }
  const child = () => db.workflows.get(review, "signup/parent/check");
  await untilEqual(async () => (await child())?.state, "waiting");
  for (const worker of workers) await worker.close();
}

export async function finishJobs(db: Database, release: Release): Promise<void> {
  const { square, negate, collect } = define(release, true);
  assert.equal(await db.jobs.handle(square, "finished").result(), 81);
  assert.equal((await db.jobs.batchState("half"))?.done, 1);
  db.jobs.work(negate, {}, (n) => -n);
  db.jobs.work(collect, {}, async (_input, run) => {
    const results: number[] = [];
    for await (const { result } of run.children()) results.push(Number(result));
    return results.sort((a, b) => a - b);
  });
  assert.equal(await db.jobs.handle(negate, "waiting").result(), -9);
  assert.deepEqual(await db.jobs.handle(collect, "half").result(), [-3, 9]);
}

export async function finishWorkflows(db: Database, release: Release): Promise<void> {
  const { review, signup } = define(release, true);
  for (const [id, state] of Object.entries(runStates)) {
    assert.equal((await db.workflows.get(signup, id))?.state, state, id);
  }
  db.workflows.work(signup);
  db.workflows.work(review);
  await db.workflows.signal(signup, "signalled", "second", "after");
  await db.workflows.signal(review, "signup/parent/check", "verdict", "approved");
  await db.workflows.retry(signup, "broken");
  const results = ["finished", "signalled", "parent", "broken"].map((id) => {
    return db.workflows.handle(signup, id).result();
  });
  const expected = ["old release", ["after", "before"], "approved", "old release"];
  assert.deepEqual(await Promise.all(results), expected);
  assert.equal(String(await db.keys.get("signups")), "5", "No step ran twice");
  const sleeping = await db.workflows.get(signup, "sleeping");
  assert.equal(sleeping?.state, "waiting");
  assert.deepEqual(
    sleeping.steps.map(({ name }) => name),
    ["author", "count", "trial"],
  );
}
