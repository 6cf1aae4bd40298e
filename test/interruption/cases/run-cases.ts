/** The cases of the operations on workflow runs: alone and in a transaction, embedded and remote. */
import assert from "node:assert/strict";
import type { Database } from "../../../src/engine/library/database-api.ts";
import { createMethodInvoker } from "../../../src/engine/operations/operation.ts";
import type { RunCommand, RunWrites } from "../../../src/models/events/run-data/run-requests.ts";
import type { Case, Dataset } from "../case.ts";
import { alone, form, inTransaction } from "../clients/library.ts";
import type { Access, Statement } from "../clients/library.ts";
import * as resp from "../clients/resp.ts";
import { change, group, keys, padding, takeDelivery } from "../datasets.ts";

const topic = "workflow.order";
const input = JSON.stringify(padding);
const moveTopic = { kind: "move topic", namespace: "global", topic } as const;

async function claim(db: Database, deliveryId: string) {
  const claimed = await db.events.claimRun({ topic, deliveryId });
  assert.ok(claimed.status === "claimed");
  return { topic, deliveryId, revision: claimed.revision };
}

/** The run "failed", the run "due" that waits for a worker, and "queued" behind it. */
const runs: Dataset = {
  name: "runs",
  layouts: ["one shard", "three shards"],
  async create(world, layout) {
    const { events } = world.db;
    await events.startRun({ topic, id: "failed", input });
    for await (const { deliveryId } of events.subscribe({ topic, group })) {
      const claimed = await claim(world.db, deliveryId);
      await events.saveRun({ ...claimed, failure: { error: "no" }, end: {} });
      break;
    }
    for (const id of ["due", "queued"])
      await events.startRun({ topic, id, input, key: "k", runsPerKey: 1 });
    if (layout !== "one shard") await change(world, { ...moveTopic, shard: 2 });
  },
  async read({ db: { events } }) {
    const facts: [string, unknown][] = [];
    for (const { id, state, version } of (await events.listRuns({ topic })).items) {
      const run = await events.getRun({ topic, id });
      const { chunks } = await events.readOutput({ topic, id });
      facts.push([`run ${id}`, [state, version, run?.stepCount, run?.signalCount, chunks.length]]);
    }
    return facts;
  },
  move: (world) => change(world, { ...moveTopic, shard: world.random.below(2) }),
};

const deliver = async (db: Database) => (await takeDelivery(db, topic)).deliveryId;

const requests: {
  [Name in keyof RunWrites]: (db: Database) => Promise<Parameters<RunWrites[Name]>[0]>;
} = {
  startRun: async () => ({ topic, id: "new", input }),
  signalRun: async () => ({ topic, id: "due", name: "paid", data: input }),
  cancelRun: async () => ({ topic, id: "due" }),
  retryRun: async () => ({ topic, id: "failed" }),
  forkRun: async () => ({ topic, id: "failed", newId: "new" }),
  importRun: async () => ({
    topic,
    id: "new",
    input,
    createdAt: 1,
    retentionMs: 1,
    steps: [],
    signals: [],
  }),
  deployWorkflow: async () => ({ topic, version: 1, runsPerKey: 2 }),
  claimRun: async (db) => ({ topic, deliveryId: await deliver(db), version: 1 }),
  saveRun: async (db) => ({
    ...(await claim(db, await deliver(db))),
    steps: [{ name: "pay", kind: "transact", state: "done", result: input }],
    end: {},
  }),
  writeOutput: async (db) => ({ topic, deliveryId: await deliver(db), chunks: [input, input] }),
};

/** `between` surrounds a statement with writes on other shards. */
export function runCases(access: Access, between: (statement: Statement) => Statement[]): Case[] {
  return Object.entries(requests).flatMap(([operation, requestOf]): Case[] => {
    const name = `events.${operation}`;
    const single = form(access, async (db) => {
      const request = await requestOf(db);
      // Replies other than booleans contain times.
      return alone(async () => Boolean(await createMethodInvoker(name)(db, [request])));
    });
    const deferred = form(access, async (db) => {
      const command = { operation, request: await requestOf(db) } as RunCommand;
      return inTransaction(
        db,
        between((tx) => tx.events.changeRun(command)),
      );
    });
    const cases: Case[] = [{ name, rows: [name], data: [runs], ...single }];
    // A claim is of no use without its reply.
    if (operation === "claimRun") return cases;
    return [
      ...cases,
      { name: `${name} in a transaction`, data: [runs, keys], canAbort: true, ...deferred },
    ];
  });
}

/** A worker's exactly-once step, which also starts another run. */
function respStep(name: string, formOf: typeof resp.multi): Case {
  return {
    ...formOf([]),
    name: `${name} with WORKFLOW.STEP`,
    data: [runs, keys],
    async prepare(world) {
      // An embedded subscription would move the topic to the meta shard.
      const worker = await resp.connectResp(world);
      const taken = await worker.call(`EVENT.TAKE ${topic} GROUP ${group} BLOCK 0`);
      const { deliveryId, revision } = await claim(world.db, String(taken?.[0]?.[0]));
      const step = `WORKFLOW.STEP ${deliveryId} ${revision} pay RESULT ${input}`;
      const send = await formOf(["INCR {b}n", step, `WORKFLOW.START order new ${input}`]).prepare(
        world,
      );
      return async (sending) => {
        const outcome = await send(sending);
        // The step's reply contains times.
        return outcome.kind === "done" ? { ...outcome, reply: "stored" } : outcome;
      };
    },
  };
}

export const respRunCases: readonly Case[] = [
  { name: "WORKFLOW.START", data: [runs], ...resp.command(`WORKFLOW.START order new ${input}`) },
  respStep("MULTI", resp.multi),
  respStep("BEGIN", resp.transaction),
];
