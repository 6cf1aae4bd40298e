/**
 * A workload on a divided bucket. It runs over MongoDB's protocol, where the server forwards
 * requests, and through connect(), which routes by the shard key. MongoDB messages are pre-encoded
 * and only their ids change, because a driver would use more processor time than the server.
 */
import { must } from "../../src/base/assert.ts";
import { readField } from "../../src/bson/read.ts";
import { connect } from "../../src/client/connect.ts";
import { documentOf } from "../../test/support/documents-fixture.ts";
import { MongoSocket, opMsg } from "../../test/support/mongo-fixture.ts";
import type { ServerProcess } from "../../test/support/server-process.ts";
import type { Measurements } from "./figures.ts";
import { cpuMs } from "./process-usage.ts";
import type { ShardedLoadOptions } from "./spread-load.ts";

const CONNECTIONS = 128;
const BATCH = 100;
const READ_DOCUMENTS = 100_000;
/**
 * The warm-up time per process, and the measured time, which must span several memtable flushes.
 */
const MS = { warming: 1_500, measured: 15_000 } as const;
/** The placeholder for an id in a pre-encoded message. */
const MARK = 0x7a7b7c7d;
const BODY_AT = 21;

interface Work {
  readonly name: string;
  readonly call: (socket: MongoSocket) => Promise<unknown>;
  readonly connections: number;
  /** The number of documents or queries that one reply counts as. */
  readonly amount: number;
}

/**
 * Measures documents and queries per second. "Busiest" rates use the busiest process's CPU time.
 */
export async function dividedBucketLoad(
  server: ServerProcess,
  load: ShardedLoadOptions,
): Promise<Measurements> {
  const port = Number(must(server.ready.mongo).split(":").at(-1));
  const sockets = Array.from({ length: CONNECTIONS }, () => new MongoSocket(port));
  const db = await connect(must(server.ready.grpc));
  const run = async ({ call, connections }: Work, goesOn: (sent: number) => boolean) => {
    let sent = 0;
    const client = async (socket: MongoSocket): Promise<void> => {
      while (goesOn(sent) && ++sent > 0) await call(socket);
    };
    await Promise.all(sockets.slice(0, connections).map(client));
    return sent;
  };
  const runFor = (work: Work, ms: number): Promise<number> => {
    const end = performance.now() + ms * load.scale;
    return run(work, () => performance.now() < end);
  };
  try {
    for (const name of ["read", "inserts", "ordered", "single"]) {
      const command = { shardCollection: `bench.${name}`, key: { _id: "hashed" }, $db: "admin" };
      await ask(must(sockets[0]), prepared(command)());
    }
    const count = READ_DOCUMENTS * load.scale;
    await run(inserting("read"), (sent) => sent * BATCH < count);
    const batches = [inserting("inserts"), inserting("ordered")];
    const all = [...reading(count), ...routed(db, count), ...batches];
    for (const work of all.toReversed()) await runFor(work, MS.warming * load.pids.length);
    if (!load.limit()) return {};
    const figures: Record<string, number> = {};
    for (const work of all) {
      const before = load.pids.map(cpuMs);
      const began = performance.now();
      const amount = (await runFor(work, MS.measured)) * work.amount * 1_000;
      figures[work.name] = amount / (performance.now() - began);
      const used = load.pids.map((pid, at) => cpuMs(pid) - (before[at] ?? 0));
      figures[`${work.name}Busiest`] = amount / Math.max(1, ...used);
    }
    return figures;
  } finally {
    for (const socket of sockets) socket.close();
    await db.close();
  }
}

function inserting(name: string): Work {
  const documents = Array.from({ length: BATCH }, (_, n) => sample(MARK, n));
  let id = 0;
  const message = prepared({ insert: name, documents, ordered: name === "ordered" }, () => id++);
  return { name, call: sending(message), connections: CONNECTIONS / 2, amount: BATCH };
}

function reading(count: number): Work[] {
  const anyId = (): number => Math.floor(Math.random() * count);
  const find = prepared({ find: "read", filter: { _id: MARK }, limit: 1 }, anyId);
  const pipeline = [{ $group: { _id: "$city", sum: { $sum: "$n" }, mean: { $avg: "$n" } } }];
  const group = prepared({ aggregate: "read", pipeline, cursor: {} });
  return [
    { name: "reads", call: sending(find), connections: CONNECTIONS, amount: 1 },
    { name: "groups", call: sending(group), connections: 4, amount: 1 },
  ];
}

function routed(db: Awaited<ReturnType<typeof connect>>, count: number): Work[] {
  const bucket = (name: string) => db.namespace("bench").bucket<ReturnType<typeof sample>>(name);
  const read = bucket("read");
  const single = bucket("single");
  let id = 0;
  const find = () => read.findOne({ _id: Math.floor(Math.random() * count) });
  const insert = () => single.insertOne(sample(id++, id % BATCH));
  return [
    { name: "routedReads", call: find, connections: CONNECTIONS, amount: 1 },
    { name: "routedInserts", call: insert, connections: CONNECTIONS, amount: 1 },
  ];
}

function sample(_id: number, n: number) {
  return { _id, city: `city ${n % 20}`, n, text: "x".repeat(150) };
}

function sending(message: () => Buffer): Work["call"] {
  return (socket) => ask(socket, message());
}

function prepared(command: Record<string, unknown>, nextId = (): number => 0): () => Buffer {
  const fields = documentOf({ ...command, $db: command["$db"] ?? "bench" });
  const bytes = opMsg(Object.fromEntries(fields));
  const marks = [...bytes.subarray(3).keys()].filter((at) => bytes.readInt32LE(at) === MARK);
  return () => {
    const message = Buffer.from(bytes);
    for (const at of marks) message.writeInt32LE(nextId(), at);
    return message;
  };
}

async function ask(socket: MongoSocket, message: Buffer): Promise<void> {
  socket.send(message);
  const body = must(await socket.message()).subarray(BODY_AT);
  if (!body.includes("errmsg")) return;
  throw new Error(`A command failed: ${String(readField(body, "errmsg") ?? body)}`);
}
