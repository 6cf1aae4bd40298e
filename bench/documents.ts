/**
 * Compares documents with PostgreSQL (jsonb) and mongod: 50,000 documents of about 400 bytes.
 *
 *   --runs 3        the median of this many runs     --seconds 5   the length of each load
 *   --only mongod   only this comparison (or "postgres")
 *
 * Each of 50 clients has one command in flight at a time. Every acknowledged write is durable on
 * both sides (`synchronous_commit` is on). PostgreSQL has an index on each queried expression and a
 * GIN index. Its client is pgbench, so the documents are built by the server. The scan reads all
 * documents for a condition that no index serves. The "Mongo" row uses MongoDB's protocol. For
 * mongod, see support/beside-mongod.ts. Systems that are not installed are skipped.
 */
import { parseArgs } from "node:util";
import { missingServerMessage } from "../test/support/real-server.ts";
import type { ServerProcess } from "../test/support/server-process.ts";
import { compareWithMongod } from "./support/beside-mongod.ts";
import { thisCheckout } from "./support/checkout.ts";
import { withServer } from "./support/cronosdb.ts";
import {
  documentCount,
  documentLoads,
  sampleDocument,
  mongoFindMessage,
  json,
  mixedWorkloadCommand,
  mixedSql,
  postgresTables,
} from "./support/document-load.ts";
import { formatMeasurement, medianMeasurements } from "./support/figures.ts";
import type { Measurements } from "./support/figures.ts";
import { formatMachine, describeMachine } from "./support/machine.ts";
import { MongoClient } from "./support/mongo-load.ts";
import { withPostgres } from "./support/postgres.ts";
import type { Postgres } from "./support/postgres.ts";
import { encodeRespCommand, RespClient } from "./support/resp-load.ts";
import { markdownTable } from "./support/results.ts";

const clients = 50;

interface Client<T> {
  call(command: T): Promise<unknown>;
  close(): void;
}

/** Runs a command from all clients and returns the throughput and latency percentiles. */
async function load<T>(
  connect: () => Promise<Client<T>>,
  command: () => T,
  durationMs: number,
): Promise<Measurements> {
  const all = await Promise.all(Array.from({ length: clients }, connect));
  const times: number[] = [];
  const start = performance.now();
  const run = async (client: Client<T>): Promise<void> => {
    for (let at = performance.now(); at - start < durationMs;) {
      const reply = await client.call(command());
      if (typeof reply === "string" && reply.startsWith("-")) throw new Error(reply);
      const now = performance.now();
      times.push(now - at);
      at = now;
    }
  };
  await Promise.all(all.map(run));
  const seconds = (performance.now() - start) / 1000;
  for (const client of all) client.close();
  times.sort((a, b) => a - b);
  const part = (share: number): number => times[Math.floor(times.length * share)] ?? 0;
  return { perSecond: times.length / seconds, p50Ms: part(0.5), p99Ms: part(0.99) };
}

const scan = "scan, documents";
const mixedLoad = "70 % read, 15 insert, 10 update, 5 delete";
const mongo = "read one by an indexed field, Mongo";

async function ours(durationMs: number): Promise<ReadonlyMap<string, Measurements>> {
  const measure = async ({ ready }: ServerProcess): Promise<ReadonlyMap<string, Measurements>> => {
    const port = Number(ready.resp?.split(":").at(-1));
    const connect = (): Promise<RespClient> => RespClient.connect(port);
    const client = await connect();
    const call = async (...words: readonly string[]): Promise<string> => {
      const reply = await client.call(encodeRespCommand(...words));
      if (reply.startsWith("-")) throw new Error(reply);
      return reply;
    };
    for (let at = 0; at < documentCount; at += 100) {
      const documents = Array.from({ length: 100 }, (_, each) => json(sampleDocument(at + each)));
      await call("BUCKET.INSERT", "people", "DOCS", ...documents);
    }
    await call("BUCKET.CREATE", "new", "IF-NOT-EXISTS");
    const indexes = { email: { bson_type: "string" }, rank: { bson_type: "int32" } };
    await call("BUCKET.INDEX", "CREATE", "people", json(indexes));
    await call("BUCKET.INDEX", "CREATE", "new", json({ email: { bson_type: "string" } }));
    for (const index of ["selector:email.bsonType:STRING", "selector:rank.bsonType:INT32"]) {
      while (!(await call("BUCKET.INDEX", "DESCRIBE", "people", index)).includes("READY"));
    }
    const figures = new Map<string, Measurements>();
    for (const { what, resp } of documentLoads) {
      figures.set(what, await load(connect, resp, durationMs));
    }
    const start = performance.now();
    let scans = 0;
    for (; performance.now() - start < durationMs; scans++) {
      await call("BUCKET.COUNT", "people", json({ name: "nobody" }));
    }
    const seconds = (performance.now() - start) / 1000;
    figures.set(scan, { perSecond: (scans * documentCount) / seconds });
    figures.set(mixedLoad, await load(connect, mixedWorkloadCommand, durationMs));
    client.close();
    const address = Number(ready.mongo?.split(":").at(-1));
    const find = await load(() => MongoClient.connect(address), mongoFindMessage, durationMs);
    figures.set(mongo, find);
    return figures;
  };
  return withServer(measure, thisCheckout, ["--mongo-addr", "127.0.0.1:0"]);
}

async function theirs(
  server: Postgres,
  durationMs: number,
): Promise<ReadonlyMap<string, Measurements>> {
  server.run(postgresTables);
  const seconds = String(Math.max(1, Math.round(durationMs / 1000)));
  const run = async (sql: string, count = clients): Promise<Measurements> => {
    const flags = ["-c", String(count), "-j", "2", "-T", seconds, "-M", "prepared"];
    const printed = await server.bench(sql, flags);
    const perSecond = Number(/^tps = ([\d.]+)/m.exec(printed)?.[1]);
    if (Number.isNaN(perSecond)) throw new Error(`pgbench printed no speed: ${printed}`);
    return { perSecond, p50Ms: Number(/latency average = ([\d.]+)/.exec(printed)?.[1]) };
  };
  const figures = new Map<string, Measurements>();
  for (const { what, sql } of documentLoads) figures.set(what, await run(sql));
  const condition = "doc->>'name' = 'nobody'";
  const { perSecond = 0 } = await run(`SELECT count(*) FROM people WHERE ${condition};`, 1);
  figures.set(scan, { perSecond: perSecond * documentCount });
  const total = mixedSql.reduce((sum, [weight]) => sum + weight, 0);
  const choice = mixedSql.map(([weight, sql], at) => {
    const before = mixedSql.slice(0, at).reduce((sum, [each]) => sum + each, 0);
    return `${at === 0 ? "\\if" : "\\elif"} :dice <= ${before + weight}\n${sql}`;
  });
  const dice = `\\set dice random(1, ${total})`;
  figures.set(mixedLoad, await run([dice, ...choice, "\\endif"].join("\n")));
  return figures;
}

export async function benchDocuments(options: {
  readonly runs: number;
  readonly durationMs: number;
}): Promise<string> {
  const { runs, durationMs } = options;
  const sides = {
    ours: new Map<string, Measurements[]>(),
    theirs: new Map<string, Measurements[]>(),
  };
  const add = (
    side: Map<string, Measurements[]>,
    results: ReadonlyMap<string, Measurements>,
  ): void => {
    for (const [what, figures] of results) side.set(what, [...(side.get(what) ?? []), figures]);
  };
  for (let run = 0; run < runs; run++) {
    add(sides.ours, await ours(durationMs));
    const others = await withPostgres((server) => theirs(server, durationMs));
    if (others !== undefined) add(sides.theirs, others);
  }
  const manyPer = new Map<string, number>();
  const bars = new Map<string, number>([
    [scan, 500_000],
    [mixedLoad, 5_000],
    [mongo, 8_000],
  ]);
  for (const { what, documents = 1, bar } of documentLoads) {
    manyPer.set(what, documents);
    if (bar !== undefined) bars.set(what, bar);
  }
  const head = ["", "CronosDB/s", "PostgreSQL/s", "ratio", "bar", "p50, p99 ms"];
  const rows = Array.from(sides.ours, ([what, results]) => {
    const many = manyPer.get(what) ?? 1;
    const { perSecond = 0, p50Ms, p99Ms } = medianMeasurements(results);
    const other = (medianMeasurements(sides.theirs.get(what) ?? [])["perSecond"] ?? 0) * many;
    const own = perSecond * many;
    const times =
      p50Ms === undefined ? "" : `${formatMeasurement(p50Ms)}, ${formatMeasurement(p99Ms ?? 0)}`;
    const beside = other === 0 ? ["", ""] : [formatMeasurement(other), (own / other).toFixed(2)];
    return [what, formatMeasurement(own), ...beside, formatMeasurement(bars.get(what) ?? 0), times];
  });
  return markdownTable([head, ...rows]);
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: {
      runs: { type: "string", default: "3" },
      seconds: { type: "string", default: "5" },
      only: { type: "string" },
    },
  });
  const runs = Number(values.runs);
  const durationMs = Number(values.seconds) * 1000;
  console.log(`${formatMachine(describeMachine())}; medians of ${runs}\n`);
  if (values.only !== "mongod") console.log(`${await benchDocuments({ runs, durationMs })}\n`);
  if (values.only !== "postgres") {
    console.log((await compareWithMongod(durationMs)) ?? missingServerMessage("mongod"));
  }
}
