/** The calls of one transaction must have the replies and effects of the same calls one by one. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ignoreFailures, openLibrary } from "../../../test/support/library-database.ts";
import { seeds } from "../../../test/support/torture.ts";
import { must } from "../../base/assert.ts";
import { isCronosError } from "../../base/errors.ts";
import { PermanentError } from "../../base/permanent-error.ts";
import type { RemoteTransaction } from "../../engine/library/async-transaction-api.ts";
import type { Database } from "../../engine/library/database-api.ts";
import type { Workflow } from "../../engine/library/workflows-api.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { defineWorkflow } from "./define-workflow.ts";

const FAMILIES = 40;
const undos = ["none", "works", "fails"] as const;
const ends = ["waits", "waits", "waits", "fails", "completes", "restarts"] as const;

/** What the run of each generation does. It does not await its child. */
type Plan = readonly { undo: (typeof undos)[number]; end: (typeof ends)[number] }[];
type Caller = Pick<RemoteTransaction, "workflows"> & Pick<Database | RemoteTransaction, "events">;
type Call = (on: Caller, run: Run) => Promise<unknown>;

interface Run {
  workflow: Workflow<Plan, unknown>;
  topic: string;
  id: string;
}

function fail(): never {
  throw new PermanentError("Failed on purpose");
}

const workflows: Workflow<Plan, unknown>[] = [0, 1, 2].map((level) => {
  return defineWorkflow(`w${level}`, async (flow, plan: Plan) => {
    const { undo = "none", end = "waits" } = plan[level] ?? {};
    if (plan.length === 0) return flow.waitFor("go");
    if (undo !== "none")
      await flow.step("a", () => 1, { undo: undo === "fails" ? fail : () => {} });
    const next = workflows[level + 1];
    if (next !== undefined) void flow.child("c", next, plan).catch(() => {});
    await flow.sleep("s", 30 - 10 * level);
    if (end === "restarts") return flow.restart([]);
    if (end === "fails") fail();
    return end === "completes" ? undefined : flow.waitFor("go");
  });
});

const calls: Readonly<Record<string, Call>> = {
  start: async (on, { workflow, id }) => {
    await on.workflows.start(workflow, id, [], { meta: { family: id } });
  },
  signal: (on, { workflow, id }) => on.workflows.signal(workflow, id, "x", 1),
  signalOnce: (on, { workflow, id }) => on.workflows.signal(workflow, id, "x", 1, { id: "s" }),
  cancel: (on, { workflow, id }) => on.workflows.cancel(workflow, id),
  cancelNow: (on, { workflow, id }) => on.workflows.cancel(workflow, id, { undo: false }),
  byId: async (on, { topic, id }) => void (await on.events.cancel({ topic, ids: [id] })),
  byPrefix: async (on, { topic, id }) => void (await on.events.cancel({ topic, prefix: id })),
  byTag: async (on, { topic, id }) =>
    void (await on.events.cancel({ topic, meta: { family: id } })),
  publish: async (on, { topic, id }) => {
    await on.events.publish({ topic, id, payload: "[]", meta: { family: id } });
  },
  replace: async (on, { topic, id }) => {
    await on.events.publish({ topic, id, payload: "[]" }, { replace: true });
  },
};

function pick<T>(random: SeededRandom, items: readonly T[]): T {
  return must(items[random.below(items.length)]);
}

function runOf(level: number, rootId: string): Run {
  const id = level === 0 ? rootId : `w${level - 1}/${runOf(level - 1, rootId).id}/c`;
  return { workflow: must(workflows[level]), topic: `workflow.w${level}`, id };
}

function randomFamily(random: SeededRandom, number: number) {
  const list = (count: number, names: readonly string[]) =>
    Array.from({ length: count }, () => [pick(random, names), random.below(3)] as const);
  const level = () => ({ undo: pick(random, undos), end: pick(random, ends) });
  const earlier = ["retry", "retry", "byId", "cancel", "publish", "signalOnce"];
  return {
    ids: [`together-${number}.`, `single-${number}.`] as const,
    plan: random.below(5) === 0 ? undefined : workflows.map(level),
    beforeUndo: list(random.below(3), ["byId", "byId", "retry", "cancel"]),
    earlier: list(random.below(3), earlier),
    compared: [
      ...list(random.below(3), ["cancel", "cancel", "cancelNow", "byId"]),
      ...list(random.below(5), Object.keys(calls)),
      ...list(4, ["signal", "cancel", "cancelNow"]),
    ],
  };
}

async function callAll(on: Caller, list: readonly (readonly [string, number])[], id: string) {
  const replies: unknown[] = [];
  for (const [name, level] of list) {
    const run = runOf(level, id);
    const reply = calls[name]?.(on, run) ?? (on as Database).workflows.retry(run.workflow, run.id);
    replies.push(
      await reply.catch((error: unknown) => (isCronosError(error) ? error.code : error)),
    );
  }
  return replies;
}

function statesOf(db: Database, rootId: string) {
  const states = workflows.map(async (workflow, level) => {
    const { topic, id } = runOf(level, rootId);
    const run = await db.workflows.get(workflow, id);
    const event = await db.events.eventState(topic, id);
    return [
      run?.state,
      run?.undoing,
      run?.error?.replaceAll(rootId, ""),
      run?.signals.length,
      event,
    ];
  });
  return Promise.all(states);
}

for (const seed of seeds(1, 50)) {
  test(`calls on runs in one transaction equal the same calls one by one, seed ${seed}`, async (t) => {
    const db = await openLibrary(t);
    const random = new SeededRandom(seed);
    const families = Array.from({ length: FAMILIES }, (_, n) => randomFamily(random, n));
    const workers = workflows.map((workflow) => db.workflows.work(workflow, ignoreFailures));
    for (const { ids, plan } of families)
      for (const id of plan ? ids : [])
        await db.workflows.start(must(workflows[0]), id, must(plan), { meta: { family: id } });
    await db.clock.advance(100);
    for (const { ids, beforeUndo } of families)
      for (const id of ids) await callAll(db, beforeUndo, id);
    await db.clock.advance(100);
    for (const worker of workers) await worker.close();
    for (const family of families) {
      const { ids, earlier, compared } = family;
      for (const id of ids) await callAll(db, earlier, id);
      const together = await db
        .transact(async (tx: RemoteTransaction) => callAll(tx, compared, ids[0]), { tries: 1 })
        .catch((error: unknown) => error);
      const single = await callAll(db, compared, ids[1]);
      assert.deepEqual(
        { family, replies: together, states: await statesOf(db, ids[0]) },
        { family, replies: single, states: await statesOf(db, ids[1]) },
        `${JSON.stringify(family)}: got ${String(together)}, expected ${String(single)}`,
      );
    }
  });
}
