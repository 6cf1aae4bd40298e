/** Generates the cases of the library: each call alone and in transactions, embedded and remote. */
import type { EventDelivery } from "../../../src/engine/events/events-api.ts";
import type { RemoteTransaction } from "../../../src/engine/library/async-transaction-api.ts";
import type {
  AtomicCall,
  AtomicTransaction,
} from "../../../src/engine/library/atomic/atomic-api.ts";
import type { Database } from "../../../src/engine/library/database-api.ts";
import { createMethodInvoker } from "../../../src/engine/operations/operation.ts";
import type { Case, Traits } from "../case.ts";
import {
  alone,
  atHome,
  form,
  inSyncTransaction,
  inTransaction,
  inWorker,
} from "../clients/library.ts";
import type { Access, Statement } from "../clients/library.ts";
import {
  documents,
  events,
  group,
  keys,
  LATER,
  newEvents,
  padding,
  takeDelivery,
  topic,
} from "../datasets.ts";
import { rowCalls } from "./row-calls.ts";
import type { RowCall } from "./row-calls.ts";
import { runCases } from "./run-cases.ts";

const accesses: readonly Access[] = ["library", "grpc"];
const allowedInTransactions =
  /^(?:(?:keys|zmap|series)\.|bucket\.(?!aggregate)|events\.(?:publish|cancel|reschedule)$)/;

function rowOf({ name }: RowCall): string {
  return name.replace(/ .*/, "");
}

function invoke(call: RowCall, target: Database | RemoteTransaction | AtomicTransaction): unknown {
  const models = {
    keys: typeof target.keys === "function" ? target.keys() : target.keys,
    zmap: target.zmap(),
    namespaces: "namespaces" in target ? target.namespaces : undefined,
    bucket: target.bucket("docs"),
    events: target.events,
    series: target.series("metrics"),
  };
  const result = createMethodInvoker(rowOf(call))(models, call.args);
  if (rowOf(call) === "bucket.aggregate") return (result as { toArray(): unknown }).toArray();
  return result;
}

/** Descriptions of topics and receipts contain times, and a retried publish finds duplicates. */
function comparable(call: RowCall, result: unknown): unknown {
  if (!call.name.startsWith("events.") || typeof result !== "object") return result;
  const { errors, changed } = result as Record<string, unknown>;
  return { errors, changed };
}

/** The writes around the statement are on two shards, and show whether the transaction is whole. */
function between(statement: Statement): Statement[] {
  return [
    (tx) => tx.keys().list.push("{b}first", padding),
    statement,
    (tx) => tx.keys().list.push("{c}last", padding, padding),
  ];
}

function casesOf(call: RowCall): Case[] {
  const { name, dataset } = call;
  // gRPC serves the calls that publish through the rows for encoded events.
  const rows = [rowOf(call)];
  if (name.startsWith("events.publish")) rows.push(`${rowOf(call)}Encoded`);
  const single = accesses.map((access): Case => ({
    ...call,
    rows,
    data: [dataset],
    ...form(access, async (db) => alone(async () => comparable(call, await invoke(call, db)))),
  }));
  if (!allowedInTransactions.test(rowOf(call))) return single;
  const data = [...new Set([dataset, keys])];
  const statements = between((tx) => invoke(call, tx));
  const interactive = accesses.map((access): Case => ({
    name: `${name} in a transaction`,
    data,
    canAbort: true,
    ...form(access, async (db) => inTransaction(db, statements)),
  }));
  const synchronous = {
    name: `${name} in a sync transaction`,
    data,
    ...form("library", async (db) => inSyncTransaction(db, statements)),
  };
  return [...single, ...interactive, synchronous, ...accesses.map((it) => atomicCase(call, it))];
}

function atomicCase(call: RowCall, access: Access): Case {
  const describe = (tx: AtomicTransaction): AtomicCall[] => [
    tx.keys().list.push("{b}first", padding),
    invoke(call, tx) as AtomicCall,
    tx.keys().list.push("{c}last", padding, padding),
  ];
  return {
    name: `${call.name} in atomic()`,
    data: [...new Set([call.dataset, keys])],
    ...form(access, async (db) => alone(() => db.atomic(describe))),
  };
}

function deliveryCases(access: Access): Case[] {
  type Call = (delivery: EventDelivery, db: Database) => Promise<void>;
  const caseOf = (name: string, call: Call, traits: Traits): Case => ({
    name,
    data: [events],
    ...traits,
    ...form(access, async (db) => {
      const delivery = await takeDelivery(db);
      return alone(() => call(delivery, db));
    }),
  });
  const settling = { rows: ["events.settleEncoded"] };
  const progress: Call = ({ deliveryId }, db) => db.events.reportProgress(deliveryId, "half");
  return [
    caseOf("ack", (it) => it.ack({ result: padding }), settling),
    caseOf("nack", (it) => it.nack("failed", { final: true }), settling),
    caseOf("extend", (it) => it.extend(), { rows: ["events.extendEncoded"], isInvisible: true }),
    caseOf("progress", progress, { rows: ["events.reportProgress"] }),
  ];
}

async function handleJob(tx: RemoteTransaction, delivery: EventDelivery): Promise<void> {
  await tx.bucket("docs").deleteOne({ _id: 0 });
  await tx.bucket("docs").updateOne({ _id: 1 }, { $inc: { n: 1 } });
  await tx.keys().increment("{b}n");
  await tx.events.ack(delivery);
}

const startBatch: Statement = (tx) => {
  const join = { topic: "other", id: "join", at: LATER, payload: "j" };
  return tx.events.startBatch({ id: "b", children: newEvents(3), join });
};

function jobCases(access: Access): Case[] {
  const batch = between(startBatch);
  return [
    {
      name: "transaction of a worker",
      data: [documents, events, keys],
      ...form(access, async (db) => inWorker(db, { topic, group }, handleJob)),
    },
    {
      name: "startBatch in a transaction",
      data: [events, keys],
      canAbort: true,
      ...form(access, async (db) => inTransaction(db, batch)),
    },
  ];
}

const homeEvent = { topic, id: "order", at: LATER, payload: padding };
const increment = [{ _id: 1 }, { $inc: { n: 1 } }] as const;
const homeOrder: Statement[] = [
  (tx) => tx.bucket("docs").updateOne(...increment),
  (tx) => tx.events.publish(homeEvent),
];
const homeCases: readonly Case[] = [
  {
    name: "order at home",
    data: [documents, events],
    canAbort: true,
    ...atHome(async (db) => inTransaction(db, homeOrder)),
  },
  {
    name: "startBatch at home",
    data: [documents, events],
    canAbort: true,
    ...atHome(async (db) => inTransaction(db, [...homeOrder, startBatch])),
  },
  {
    name: "audited call at home",
    data: [documents, events],
    ...atHome(async (db) => alone(() => db.events.cancel({ topic, prefix: "pending" }))),
  },
  {
    name: "atomic() at home",
    data: [documents, events],
    ...atHome(async (db) =>
      alone(() =>
        db.atomic((tx) => [
          tx.bucket("docs").updateOne(...increment),
          tx.events.publish(homeEvent),
        ]),
      ),
    ),
  },
  {
    name: "worker that adds a shard at home",
    data: [documents, events, keys],
    ...atHome(async (db) => inWorker(db, { topic, group }, handleJob)),
  },
];

export const libraryCases: readonly Case[] = [
  ...rowCalls.flatMap(casesOf),
  ...accesses.flatMap(deliveryCases),
  ...accesses.flatMap(jobCases),
  ...homeCases,
  ...accesses.flatMap((access) => runCases(access, between)),
];
