/** A drafted change must leave runs as the operation alone would, whatever happens meanwhile. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { collectItems } from "../../../test/support/library-database.ts";
import { sliceCommits, stepEachItem } from "../../../test/support/sliced-commits.ts";
import { seeds } from "../../../test/support/torture.ts";
import { must } from "../../base/assert.ts";
import { batchRowKeys } from "../../models/events/results/batch-rows.ts";
import { lastOutboxKey } from "../../models/events/results/outbox-rows.ts";
import type { SaveRunRequest, StepChange } from "../../models/events/run-data/run-requests.ts";
import { acceptsCancel } from "../../models/events/run-data/run-types.ts";
import { rowsUnder } from "../../models/events/runs/run-keys.ts";
import { outboxPrefix, workflowRowPrefix } from "../../models/events/topics/rows.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import type { Shard } from "../../shard/shard.ts";
import { WriteDraft } from "../../shard/write-draft.ts";
import { CancelGroup } from "../library/cancel-group.ts";
import { open } from "../open/open.ts";

const HOUR_MS = 3_600_000;
const topic = "workflow.w";
const topics = [topic, "workflow.parent", "jobs", "joins"];
const kinds = ["late", "ready", "keyed", "asleep", "undo", "parent", "child", "batched"];
const numbers = [0, 1, 2, 3, 4, 5, 6, 7];
/** All databases start at the same simulated time, so that their rows can be compared. */
const startTime = Date.now() + HOUR_MS;
const common = { topic, input: "1", meta: { tag: "x" }, timeoutMs: 9 * HOUR_MS };
const limited = (n: number) => ({ key: `k${n % 2}`, runsPerKey: 2 });

type Database = Awaited<ReturnType<typeof openWithRuns>>;

function childStep(kind: "child" | "job", id: string): StepChange {
  const start = kind === "job" ? { topic: "jobs", input: "1" } : common;
  return { name: id, kind, state: "waiting", start: { ...start, id, in: HOUR_MS } };
}

async function failJob({ events }: Awaited<ReturnType<typeof open>>): Promise<void> {
  const poll = events.takeEncoded({ topic: "jobs", group: "workers", count: 1, waitMs: 0 });
  for (const { deliveryId } of await poll.taken)
    await events.settleEncoded(deliveryId, { ok: false, error: "x", isFinal: true });
}

async function openWithRuns(t: TestContext) {
  const db = await open(":memory:");
  t.after(() => db.close({ timeoutMs: 0 }));
  await db.clock.advance(startTime - db.clock.now());
  const { events } = db;
  const suspend = async (run: { topic: string; id: string }, steps: StepChange[]) => {
    await events.startRun({ ...common, ...run });
    const subscription = events.subscribe({ topic: run.topic, group: "workers" });
    for await (const { deliveryId } of subscription) {
      const claimed = await events.claimRun({ topic: run.topic, deliveryId });
      assert.ok(claimed.status === "claimed");
      const { revision } = claimed;
      await events.reportProgress(deliveryId, run.id);
      const wait = { name: "wait", kind: "signal", state: "waiting", signals: ["go"] } as const;
      const rest = { steps: [...steps, wait], waits: ["wait"], wait: {} };
      await events.saveRun({ ...run, deliveryId, revision, ...rest });
      break;
    }
  };
  const undoable = { name: "s", kind: "step", state: "done", hasUndo: true } as const;
  for (const n of numbers) {
    await suspend({ topic, id: `asleep${n}` }, []);
    await suspend({ topic, id: `undo${n}` }, [undoable]);
    const failing = { ...childStep("job", "f"), start: { topic: "jobs", id: `f${n}`, input: "1" } };
    await suspend({ topic, id: `parent${n}` }, [childStep("job", `job${n}`), failing]);
  }
  const steps = numbers.map((n) => childStep("child", `child${n}`));
  await suspend({ topic: "workflow.parent", id: "p" }, steps);
  for (let n = 0; n < 2; n++) await failJob(db);
  const children = numbers.map((n) => ({
    topic,
    id: `batched${n}`,
    payload: "1",
    meta: common.meta,
  }));
  const join = { topic: "joins", id: "j", payload: "x" };
  await db.transactAsync((tx) => tx.events.startBatch({ id: "b", children, join }));
  for (const n of numbers) {
    await events.startRun({ ...common, id: `late${n}`, in: HOUR_MS });
    await events.startRun({ ...common, id: `ready${n}` });
    await events.startRun({ ...common, id: `keyed${n}`, ...limited(n) });
    // The signal stores the run of a batch's event.
    if (n % 2 === 0) await events.signalRun({ topic, id: `batched${n}`, name: "go", data: "1" });
  }
  return db;
}

async function disturb(db: Database, random: SeededRandom): Promise<unknown> {
  const { events } = db;
  const n = random.below(numbers.length);
  const id = `${kinds[random.below(kinds.length)]}${n}`;
  const actions = [
    () => events.signalRun({ topic, id, name: n % 2 ? "go" : "other", data: "1" }).catch(String),
    () => failJob(db),
    () => events.cancelRun({ topic, id }),
    () => events.cancel({ topic, ids: [id] }),
    () => events.reschedule({ topic, ids: [id] }, startTime + 3 * HOUR_MS),
    () => events.startRun({ ...common, id: `new-${id}`, ...limited(n) }),
    () => events.cancel({ topic: "jobs", ids: [`job${n}`] }),
    () => events.publish({ topic, id, payload: "1", in: HOUR_MS }, { allowDuplicate: true }),
    async () => n === 0 && events.cancelRun({ topic: "workflow.parent", id: "p" }),
  ];
  return must(actions[random.below(actions.length)])();
}

/** The order of the runs in the operation decides the offsets of new events and the order of fields. */
async function stateOf(db: Database) {
  const { shard, topics: parts } = db.shardParts;
  while (lastOutboxKey(shard.tip) !== undefined) await parts.model.results.outbox.flush();
  const links = topics.map((name) => batchRowKeys.links(parts.model.catalog.get(name).id));
  const rows = [workflowRowPrefix, outboxPrefix, ...links].flatMap((prefix) =>
    Array.from(rowsUnder(shard.tip, prefix), ([key, value]) => {
      return [key, JSON.parse(String(Buffer.from(value)) || "0") as unknown];
    }),
  );
  const events = await Promise.all(
    topics.map((it) => collectItems(db.events.replay({ topic: it }))),
  );
  const texts = events.flat().map(({ id, at, meta }) => JSON.stringify([id, at, meta]));
  const resultOf = (name: string, id: string) =>
    parts.model.results.find(shard.tip, parts.model.catalog.get(name), id)?.value;
  const results = numbers.flatMap((n) => [resultOf(topic, `undo${n}`), resultOf("jobs", `f${n}`)]);
  return { rows, results, events: texts.toSorted(), batch: await db.events.getBatch("b") };
}

const allIds = kinds.flatMap((kind) => numbers.map((n) => `${kind}${n}`));
const all = { topic, prefix: "" };
const changes = {
  "cancel of runs": { selector: all },
  "cancel of runs by tag": { selector: { topic, meta: common.meta } },
  "cancel of some runs": {
    selector: { topic, ids: allIds.filter((id) => !id.endsWith("7")) },
  },
  "cancel of the jobs of runs": { selector: { topic: "jobs", prefix: "" } },
  "reschedule of runs": { selector: all, at: startTime + 2 * HOUR_MS },
  "reschedule of runs to now": { selector: all, at: startTime },
};

const modes = ["drafted", "undrafted", "sliced"] as const;

/** Runs a commit that pauses after each item of the work that its draft leaves. */
async function inSlices<T>(t: TestContext, commit: () => Promise<T>): Promise<T> {
  const commits = sliceCommits(t);
  const restore = stepEachItem(t);
  return commit().finally(restore).finally(commits.restore);
}

for (const [name, request] of Object.entries(changes)) {
  for (const seed of [undefined, ...seeds(1, 30)]) {
    const how = seed === undefined ? "undisturbed" : `seed ${seed}`;
    test(`a drafted ${name} has the same effect, ${how}`, async (t) => {
      const outcomes = [];
      for (const mode of modes) {
        const isDrafted = mode !== "undrafted";
        const db = await openWithRuns(t);
        const random = new SeededRandom(seed ?? 0);
        const disturbances = seed === undefined ? 0 : 8;
        const change = db.atomicEventChange({ namespaceId: 0, ...request });
        for (let n = 0; n < disturbances; n++) await disturb(db, random);
        if (isDrafted) await change.prepare();
        for (let n = 0; n < disturbances; n++) await disturb(db, random);
        const undrafted = t.mock.method(db.shardParts.topics.model.results, "changed");
        const shard = db.shardParts.shard as Shard;
        const sliced = db.slicedEventCall([0, request.selector.topic], (tx) =>
          change.applyDraft(tx),
        );
        const count = await (mode === "sliced"
          ? inSlices(t, () => shard.execute(sliced))
          : shard.execute((tx) => (isDrafted ? change.applyPrepared(tx) : change.apply(tx))));
        change.release();
        const calls = undrafted.mock.calls.filter((it) => it.arguments[1].topic.name !== "joins");
        if (isDrafted && seed === undefined) assert.equal(calls.length, 0);
        outcomes.push({ count, ...(await stateOf(db)) });
      }
      assert.deepEqual(outcomes[0], outcomes[1]);
      assert.deepEqual(outcomes[2], outcomes[1]);
    });
  }
}

/** Cancels all runs with one call each, and calls `meanwhile` just before the first commit. */
async function cancelEach(
  t: TestContext,
  db: Database,
  how: { isDrafted: boolean; undo: boolean; meanwhile(): Promise<unknown> },
) {
  const { undo } = how;
  const { changes: service, runs } = db.shardParts.topics.model;
  t.mock.method(service.preparer, "isLarge", () => true);
  const commands = t.mock.method(runs, "apply");
  const { prepare } = CancelGroup.prototype;
  let attempts = 0;
  const hook = t.mock.method(CancelGroup.prototype, "prepare", async function (this: CancelGroup) {
    if (how.isDrafted) await prepare.call(this);
    if (attempts++ === 0) await how.meanwhile();
  });
  await db.transactAsync(async (tx) => {
    for (const id of [...allIds, "unknown"]) {
      const run = await db.events.getRun({ topic, id, isBrief: true });
      const expected = run !== undefined && acceptsCancel(run, undo);
      await tx.events.changeRun({ operation: "cancelRun", request: { topic, id, undo }, expected });
    }
  });
  hook.mock.restore();
  return { attempts, commands: commands.mock.callCount() };
}

for (const undo of [true, false]) {
  for (const seed of [undefined, ...seeds(3, 30)]) {
    const how = seed === undefined ? "undisturbed" : `seed ${seed}`;
    test(`drafted cancelRun calls with undo: ${undo} have the same effect, ${how}`, async (t) => {
      const outcomes = [];
      for (const mode of modes) {
        const isDrafted = mode !== "undrafted";
        const db = await openWithRuns(t);
        const random = new SeededRandom(seed ?? 0);
        const meanwhile = async () => {
          for (let n = seed === undefined ? 0 : 4; n > 0; n--) await disturb(db, random);
        };
        await meanwhile();
        const commit = () => cancelEach(t, db, { isDrafted, undo, meanwhile });
        const { attempts, commands } = await (mode === "sliced" ? inSlices(t, commit) : commit());
        // Only the unknown run, and the batch's four runs that have no row yet, need a command.
        if (mode === "drafted" && seed === undefined) assert.equal(commands, 5);
        outcomes.push({ attempts, ...(await stateOf(db)) });
      }
      assert.deepEqual(outcomes[0], outcomes[1]);
      assert.deepEqual(outcomes[2], outcomes[1]);
    });
  }
}

const signal = { topic, name: "go", data: "1" };
const duringDraft: Record<string, [attempts: number, (db: Database) => Promise<unknown>]> = {
  "is cancelled": [2, (db) => db.events.cancelRun({ topic, id: "asleep3" })],
  "is started": [2, (db) => db.events.startRun({ ...common, id: "unknown" })],
  wakes: [1, (db) => db.events.signalRun({ ...signal, id: "asleep3" })],
  "wakes with steps to undo": [1, (db) => db.events.signalRun({ ...signal, id: "undo3" })],
  "stores a signal": [1, (db) => db.events.signalRun({ ...signal, id: "undo3", name: "other" })],
};

for (const [name, [expected, change]] of Object.entries(duringDraft)) {
  test(`drafted cancelRun calls notice a run that ${name} meanwhile`, async (t) => {
    const outcomes = [];
    for (const isDrafted of [true, false]) {
      const db = await openWithRuns(t);
      const how = { isDrafted, undo: true, meanwhile: () => change(db) };
      assert.equal((await cancelEach(t, db, how)).attempts, expected);
      outcomes.push(await stateOf(db));
    }
    assert.deepEqual(outcomes[0], outcomes[1]);
  });
}

test("a run that drops out of drafted cancelRun calls keeps its progress report", async (t) => {
  const db = await openWithRuns(t);
  const { shard, topics: parts } = db.shardParts;
  const { results, catalog } = parts.model;
  const find = (id: string) => must(results.find(shard.tip, catalog.get(topic), id));
  // Only the current event has such a report, as when retention has removed the earlier events.
  const report = (id: string) =>
    (shard as Shard).execute((tx) => results.progressed(tx, find(id).place, "newest"));
  await report("undo3");
  const meanwhile = async () => {
    await db.events.signalRun({ ...signal, id: "undo3", name: "other" });
    await report("undo4");
  };
  await cancelEach(t, db, { isDrafted: true, undo: true, meanwhile });
  const reports = ["undo3", "undo4"].map((id) => find(id).value.progress);
  assert.deepEqual(reports, ["newest", "newest"]);
});

test("drafted cancelRun calls are undone if a later call fails", async (t) => {
  const db = await openWithRuns(t);
  const before = await stateOf(db);
  t.mock.method(db.shardParts.topics.model.changes.preparer, "isLarge", () => true);
  const applyTo = t.mock.method(WriteDraft.prototype, "applyTo");
  const committing = db.transactAsync(async (tx) => {
    for (const id of allIds)
      await tx.events.changeRun({ operation: "cancelRun", request: { topic, id }, expected: true });
    await tx.events.changeRun({ operation: "signalRun", request: { ...signal, id: "unknown" } });
  });
  await assert.rejects(committing, { code: "NOT_FOUND" });
  assert.equal(applyTo.mock.calls[0]?.result, true);
  assert.deepEqual(await stateOf(db), before);
});

test("the draft of a replacement does not cancel runs", async (t) => {
  const db = await openWithRuns(t);
  const before = await stateOf(db);
  const selector = { topic, prefix: "child" };
  const change = db.atomicEventChange({ namespaceId: 0, selector, isReplacing: true });
  await change.prepare();
  assert.equal(
    db.shardParts.shard.run((tx) => change.applyPrepared(tx)),
    numbers.length,
  );
  assert.deepEqual((await stateOf(db)).rows, before.rows);
});

test("a retry in a transaction reaches failed and stopping children in pages", async (t) => {
  const db = await openWithRuns(t);
  const { events } = db;
  const saveNext = async (name: string, changed: Partial<SaveRunRequest>) => {
    for await (const { deliveryId } of events.subscribe({ topic: name, group: "workers" })) {
      const claimed = await events.claimRun({ topic: name, deliveryId });
      assert.ok(claimed.status === "claimed");
      await events.saveRun({ topic: name, deliveryId, revision: claimed.revision, ...changed });
      break;
    }
  };
  const parent = { topic: "workflow.large", id: "p" };
  const child = (n: number) => ({ topic: `workflow.child${n}`, id: "c", input: "1" });
  const steps = Array.from({ length: 400 }, (_, n): StepChange => {
    if (n < 3) return { name: `z${n}`, kind: "child", state: "waiting", start: child(n) };
    return childStep("job", `j${n}`);
  });
  await events.startRun({ ...parent, input: "1" });
  await saveNext(parent.topic, { steps, failure: { error: "x" }, end: {} });
  const stop = async (n: number) => {
    const { topic: name, id } = child(n);
    await saveNext(name, { steps: [{ name: "s", kind: "step", state: "done", hasUndo: true }] });
    await events.cancelRun({ topic: name, id });
    await events.cancel({ topic: "jobs", prefix: `j${n + 1}` });
  };
  await stop(0);
  await stop(1);
  const reopened = () => {
    const { shard, topics: parts } = db.shardParts;
    const listed = parts.model.runs
      .reader(shard.tip, parent.topic)
      .listRunSteps({ ...parent, limit: 400 });
    return listed.filter(({ state }) => state === "running").length;
  };
  const retrying = db.transact((tx) =>
    tx.events.changeRun({ operation: "retryRun", request: parent }),
  );
  assert.equal(reopened(), 32);
  await retrying;
  await db.clock.advance(1000);
  assert.equal(reopened(), 220);
  assert.equal(JSON.stringify(await stateOf(db)).match(/retryAfterUndo/g)?.length, 2);
  await saveNext(parent.topic, {});
});
