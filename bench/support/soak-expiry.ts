/**
 * Measures whether cleanup keeps up with writers that never pause. Everything lives for a second,
 * so `StoredSeconds`, the most that was stored in units of a second's writes, is 1 at best.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../src/base/assert.ts";
import { connect } from "../../src/index.ts";
import type { Database } from "../../src/index.ts";
import type { ServerProcess } from "../../test/support/server-process.ts";
import { withServer } from "./cronosdb.ts";
import type { Measurements } from "./figures.ts";
import { cpuMs } from "./process-usage.ts";
import { encodeRespCommand, RespClient } from "./resp-load.ts";

const DURATION_MS = 24_000;
const WRITERS = 4;
const BATCH = 1_000;
const SAMPLE_MS = 250;

interface Load {
  /** Each writes BATCH items. */
  readonly writers: readonly (() => Promise<unknown>)[];
  readonly stored: () => Promise<number>;
}

type Run = (load: Load) => Promise<Measurements>;

export async function soakExpiry({ scale }: { scale: number }): Promise<Measurements> {
  const figures: Record<string, number> = {};
  for (const [name, measure] of Object.entries({ documents, keys })) {
    const own = await withServer(async (server) => {
      const db = await connect(must(server.ready.grpc));
      const run: Run = (load) => runLoad(load, { server, db, ms: DURATION_MS * scale });
      return measure(run, { db, server }).finally(() => db.close());
    });
    for (const [figure, value] of Object.entries(own)) figures[name + figure] = value;
  }
  return figures;
}

async function documents(run: Run, { db }: { readonly db: Database }): Promise<Measurements> {
  const [logs, sessions] = [db.bucket("logs"), db.bucket("sessions")];
  for (const each of [logs, sessions]) await each.createIndex({ at: 1 }, { expireAfterSeconds: 1 });
  const write = () => logs.insertMany(Array.from({ length: BATCH }, () => ({ at: new Date() })));
  let session = { expiresAt: 0, lateMs: 0 };
  const stored = async (): Promise<number> => {
    if ((await sessions.countDocuments()) > 0) {
      session.lateMs = Math.max(session.lateMs, Date.now() - session.expiresAt);
    } else {
      session = { ...session, expiresAt: Date.now() + 1_000 };
      await sessions.insert({ at: new Date() });
    }
    return logs.countDocuments();
  };
  const figures = await run({ writers: Array.from({ length: WRITERS }, () => write), stored });
  return { ...figures, OtherLateMs: session.lateMs };
}

async function keys(run: Run, { server }: { readonly server: ServerProcess }) {
  const port = Number(must(server.ready.resp).split(":").at(-1));
  const counter = await RespClient.connect(port);
  const clients = await Promise.all(
    Array.from({ length: WRITERS }, () => RespClient.connect(port)),
  );
  let next = 0;
  const set = (): string => encodeRespCommand("SET", `key:${next++}`, "value", "PX", "1000");
  const writers = clients.map(
    (client) => () => client.pipeline(Array.from({ length: BATCH }, set)),
  );
  const stored = async () => Number((await counter.call(encodeRespCommand("DBSIZE"))).slice(1));
  return run({ writers, stored }).finally(() => [counter, ...clients].map((it) => it.close()));
}

async function runLoad(
  { writers, stored }: Load,
  {
    server,
    db,
    ms,
  }: { readonly server: ServerProcess; readonly db: Database; readonly ms: number },
): Promise<Measurements> {
  const lateness = [0];
  const worker = db.events.work({ topic: "jobs", group: "workers" }, ({ at }) => {
    lateness.push(Date.now() - at);
  });
  const start = { at: performance.now(), cpuMs: cpuMs(server.pid) };
  const isRunning = (): boolean => performance.now() < start.at + ms;
  let written = 0;
  let storedMax = 0;
  const writing = writers.map(async (write) => {
    for (; isRunning(); written += BATCH) await write();
  });
  for (let id = 0; isRunning(); id++) {
    await db.events.publish({ topic: "jobs", id: String(id), in: SAMPLE_MS, payload: "x" });
    storedMax = Math.max(storedMax, await stored());
    await sleep(SAMPLE_MS);
  }
  await Promise.all(writing);
  const perSecond = (written * 1_000) / (performance.now() - start.at);
  await worker.close();
  return {
    Written: written,
    PerCpuSecond: (written * 1_000) / Math.max(1, cpuMs(server.pid) - start.cpuMs),
    StoredMax: storedMax,
    StoredSeconds: storedMax / perSecond,
    JobLateMsMax: Math.max(...lateness),
  };
}
