/**
 * Runs sagas and an endless loop through kills, deployments in both directions, redrives, quotas,
 * expiry, and a cancellation at each step. Every transaction adds an entry to a ledger.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defineJob, defineWorkflow, JobError, PermanentError } from "../../src/index.ts";
import type { Database, Flow, RemoteTransaction } from "../../src/index.ts";
import { rowsUnder } from "../../src/models/events/runs/run-keys.ts";
import { workflowRowPrefix } from "../../src/models/events/topics/rows.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { waitForIdle } from "../support/engine-fixture.ts";
import type { EngineFixture } from "../support/engine-fixture.ts";
import { ignoreFailures } from "../support/library-database.ts";
import { reportSeedOnFailure, seeds } from "../support/torture.ts";
import { simulate } from "./faulty-application.ts";
import type { Application, Request } from "./faulty-application.ts";

const VERSION_MAX = 3;
const SIGNALS = 24;
const retentionMs = 3_600_000;
const topic = "workflow.saga";
const undoableSteps = ["charge", "reserve", "last"];
const steps = ["audit", "charge", "call", "nap", "reserve", "go", "pack", "label", "ship", "last"];
/** A run that is named after a step is cancelled when it reaches that step. */
const runIds = [...steps, "plain", "flaky", "broken", "scheduled"];
const label = defineJob<string>("label", { retry: { attempts: 1000, maxBackoffMs: 500 } });

interface Ledger {
  readonly _id: string;
  readonly entries: { step: string; action: "+" | "-"; version: number }[];
}

function recorder({ id }: Flow, version: number) {
  return async (tx: RemoteTransaction, step: string, action: "+" | "-" = "+"): Promise<void> => {
    const entries = { step, action, version };
    await tx
      .bucket<Ledger>("ledger")
      .updateOne({ _id: id }, { $push: { entries } }, { upsert: true });
    await waitForIdle(2);
  };
}

const pack = defineWorkflow(
  "pack",
  (flow) => flow.transact("pack", (tx) => recorder(flow, 0)(tx, "pack")),
  { retentionMs },
);

const loop = defineWorkflow(
  "loop",
  async (flow, before: number[]): Promise<number[]> => {
    const seen = [...before];
    // The history grows long enough for the cache of executions.
    for (let n = 0; n < 20 && seen.length < SIGNALS; n++) {
      const next = await flow.select<number>(`${n}`, { signals: ["0", "1"], timeoutMs: 3000 });
      if (next !== undefined) seen.push(next.data);
    }
    return seen.length === SIGNALS ? seen : flow.restart(seen);
  },
  { retentionMs },
);

class Shop implements Application {
  readonly plans: Request[][];
  readonly #random: SeededRandom;
  readonly #cancelled = new Set<string>();
  #isCalm = false;
  #deployments = 0;

  constructor(random: SeededRandom) {
    this.#random = random;
    const signals = Array.from({ length: SIGNALS }, (_, n): Request => {
      return (db) => db.workflows.signal(loop, "loop", `${n % 2}`, n, { id: `${n}` });
    });
    const looping: Request[] = [(db) => db.workflows.start(loop, "loop", []), ...signals];
    this.plans = [...runIds.map((id) => this.#requests(id)), looping];
  }

  startWorkers(db: Database) {
    const newest = Math.min(VERSION_MAX, Math.floor(this.#deployments++ / 8));
    const version = this.#isCalm ? VERSION_MAX : Math.max(0, newest - this.#random.below(2));
    const options = { ...ignoreFailures, concurrency: 3 };
    return [
      db.workflows.work(this.#saga(db, version), options),
      db.workflows.work(pack, options),
      db.workflows.work(loop, options),
      db.jobs.work(label, options, () => waitForIdle(3)),
    ];
  }

  async disturb(db: Database, fixture: EngineFixture): Promise<unknown> {
    const actions = [
      () => db.events.redriveDeadLetters({ topic }),
      () => db.workflows.retry("saga", "flaky"),
      () => setQuota(fixture, this.#random.below(4) === 0),
    ];
    return actions[this.#random.below(12)]?.();
  }

  calmDown(fixture: EngineFixture): Promise<unknown> {
    this.#isCalm = true;
    return setQuota(fixture, false);
  }

  async check(db: Database, fixture: EngineFixture): Promise<void> {
    const numbers = Array.from({ length: SIGNALS }, (_, n) => n);
    assert.deepEqual((await db.workflows.get(loop, "loop"))?.result, numbers);
    const ledgers = await db.bucket<Ledger>("ledger").find().toArray();
    const entriesOf = (id: string) => ledgers.find(({ _id }) => _id === id)?.entries ?? [];
    for (const id of runIds) {
      const run = await db.workflows.get("saga", id);
      const about = JSON.stringify({ run, entries: entriesOf(id) });
      const uncancelled = id === "broken" || id === "scheduled" ? "failed" : "completed";
      const possible = steps.includes(id) ? ["cancelled", uncancelled] : [uncancelled];
      assert.ok(
        (this.#cancelled.has(id) ? ["cancelled"] : possible).includes(`${run?.state}`),
        about,
      );
      const versions = entriesOf(id).map(({ version }) => version);
      assert.deepEqual(
        versions,
        versions.toSorted((a, b) => a - b),
        about,
      );
      checkEffects(
        [...entriesOf(id), ...entriesOf(`saga/${id}/pack`)],
        run?.state === "completed",
        about,
      );
    }
    await fixture.advance(3 * retentionMs);
    assert.equal(await db.events.redriveDeadLetters({ topic }), 0);
    const left = Array.from(
      rowsUnder(fixture.events.scope.parts.options.shard.tip, workflowRowPrefix),
      ([key]) => key,
    );
    assert.equal(
      left.length,
      4,
      `Only the counts of each workflow and one deployment remain: ${JSON.stringify(left)}`,
    );
  }

  #saga(db: Database, version: number) {
    const run = async (flow: Flow, id: string): Promise<void> => {
      const record = recorder(flow, version);
      const reach = (step: string): string => {
        if (step === id) this.#cancel(db, id).catch(() => {});
        return step;
      };
      const effect = (step: string) => {
        return flow.transact(reach(step), (tx) => record(tx, step), {
          undo: (_, tx) => record(tx, step, "-"),
        });
      };
      await flow.transact(reach("audit"), (tx) => record(tx, "audit"));
      await effect("charge");
      await Promise.all([
        flow.step(reach("call"), () => waitForIdle(5)),
        flow.sleep(reach("nap"), 700),
        effect("reserve"),
      ]);
      // Version 2 is a rollback to the code of version 0.
      if (version % 2 === 1) await flow.sleep("added", 300);
      await flow.waitFor(reach("go"));
      await flow.child(reach("pack"), pack, undefined);
      await flow.job(reach("label"), label, id);
      await flow.step(reach("ship"), () => {
        const fails = id === "flaky" ? !this.#isCalm : id === "broken" || id === "scheduled";
        if (fails) throw new PermanentError("No carrier");
      });
      await effect("last");
    };
    const limits = { key: (id: string) => `${id.length}`, perKey: { runs: 2, concurrency: 1 } };
    return defineWorkflow("saga", run, { version, retentionMs, ...limits });
  }

  async #cancel(db: Database, id: string): Promise<void> {
    await waitForIdle(this.#random.below(8));
    if (await db.workflows.cancel("saga", id)) this.#cancelled.add(id);
  }

  #requests(id: string): Request[] {
    const start: Request = (db) => {
      if (id === "scheduled") return db.events.publish({ topic, id, payload: JSON.stringify(id) });
      return db.workflows.start(this.#saga(db, 0), id, id);
    };
    const finish: Request = async (db) => {
      assert.ok(this.#isCalm);
      await db.workflows.retry("saga", id);
      await db.workflows
        .handle(this.#saga(db, 0), id)
        .result()
        .catch((error: unknown) => {
          if (id === "flaky" || !(error instanceof JobError)) throw error;
        });
    };
    return [start, (db) => db.workflows.signal("saga", id, "go", null, { id }), finish];
  }
}

function checkEffects(entries: Ledger["entries"], isCompleted: boolean, about: string): void {
  const actionsOf = (name: string): string => {
    return entries.flatMap(({ step, action }) => (step === name ? [action] : [])).join("");
  };
  for (const step of ["audit", "pack"])
    assert.match(actionsOf(step), isCompleted ? /^\+$/ : /^\+?$/, about);
  for (const step of undoableSteps)
    assert.match(actionsOf(step), isCompleted ? /^(\+-)*\+$/ : /^(\+-)*$/, about);
}

function setQuota({ engine }: EngineFixture, isFull: boolean): Promise<unknown> {
  const max = isFull ? 1 : 1e9;
  return engine.limits.set(
    { kind: "namespaces", name: "global" },
    { storageBytes: max, pendingEvents: max },
  );
}

test("each transaction and each undo takes effect once, and no signal is lost", async (t) => {
  for (const seed of seeds(2, 200)) {
    const random = new SeededRandom(seed);
    await reportSeedOnFailure(seed, () => simulate(t, random, new Shop(random)));
  }
});
