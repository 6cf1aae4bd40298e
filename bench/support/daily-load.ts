/**
 * One day of an application whose data has a steady size: everything that it creates expires or is
 * removed within two weeks, and has a name that is never used again. The database has a simulated
 * clock, and its listeners have the real one.
 */
import assert from "node:assert/strict";
import type { Engine } from "../../src/engine/engine.ts";
import { openWithClock } from "../../src/engine/open/open.ts";
import { connect, defineJob, defineWorkflow, PermanentError } from "../../src/index.ts";
import type { Database } from "../../src/index.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import type { Timer } from "../../src/ports/clock.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { configFromListenOptions } from "../../src/server/config/listen-config.ts";
import { listenerStarters } from "../../src/server/listeners.ts";
import { Server } from "../../src/server/server.ts";
import { bson, MongoSocket } from "../../test/support/mongo-fixture.ts";
import { RespConnection } from "../../test/support/resp-connection.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const TENANT_DAYS = 5;
const text = "x".repeat(200);

const mail = defineJob<{ readonly fails: boolean; readonly text: string }, number>("mail");
const trial = defineWorkflow("trial", async (flow, user: string) => {
  await flow.step("welcome", () => user);
  await flow.sleep("trial", DAY_MS);
  await flow.job("remind", mail, { fails: false, text });
  return flow.waitFor("paid", { timeoutMs: DAY_MS });
});

/**
 * Runs the periodic checks that take place every few seconds only once an hour. Stopping at
 * each of them would make the year take hours.
 */
class CoarseClock extends SimulatedClock {
  override after(delayMs: number, fire: () => void): Timer {
    return super.after(delayMs < 1_000 ? delayMs : Math.max(delayMs, HOUR_MS), fire);
  }
}

/** Closes something that a tenant has opened. */
type Closer = () => unknown;

const portOf = (address: string | null): number => Number(address?.split(":").at(-1));

export class DailyLoad {
  /** The number of days that have passed. */
  day = 0;
  readonly #clock: SimulatedClock;
  readonly #engine: Engine;
  readonly #db: Database;
  readonly #server: Server;
  /** The tenants, oldest first. */
  readonly #tenants: { readonly name: string; readonly closers: readonly Closer[] }[] = [];

  private constructor(clock: SimulatedClock, engine: Engine, server: Server) {
    this.#clock = clock;
    this.#engine = engine;
    this.#db = createLibraryDatabase(engine);
    this.#server = server;
  }

  static async start(directory: string): Promise<DailyLoad> {
    // The log's segments and the row cache are as small as the load, which would need years to
    // fill them at their default sizes.
    const sizes = { segmentBytes: 256 * 1024, rowCacheBytes: 2 * 1024 * 1024 };
    const settings = { ...sizes, deadLetterRetentionMs: 7 * DAY_MS };
    const clock = new CoarseClock(new RealClock().now());
    const engine = await openWithClock(clock, directory, { settings });
    const listen = { http: ":0", grpc: ":0", resp: ":0", mongo: ":0" };
    const report = (_details: object, message: string): void => process.emitWarning(message);
    const server = await Server.start(
      { ...configFromListenOptions(listen), dataDir: directory },
      {
        clock: new RealClock(),
        log: { info: () => {}, warn: report, error: report },
        listeners: listenerStarters,
        isEmbedded: true,
        openEngine: async () => engine,
      },
    );
    const load = new DailyLoad(clock, engine, server);
    await load.#prepare();
    return load;
  }

  async #prepare(): Promise<void> {
    const db = this.#db;
    db.jobs.work(mail, { concurrency: 8, onFailure: () => {} }, (data) => {
      if (data.fails) throw new PermanentError("No such address");
      return data.text.length;
    });
    db.workflows.work(trial, { concurrency: 4 });
    const payload = JSON.stringify({ fails: false, text });
    await db.events.schedule({ topic: mail.topic, name: "digest", cron: "0 */6 * * *", payload });
    await db.bucket("sessions").createIndex({ at: 1 }, { expireAfterSeconds: 2 * 86_400 });
    await db.series("metrics").query("CREATE DATABASE metrics WITH DURATION 7d SHARD DURATION 1d");
  }

  async runDay(): Promise<void> {
    const name = `tenant${String(++this.day).padStart(4, "0")}`;
    this.#tenants.push({ name, closers: await this.#addTenant(name) });
    if (this.#tenants.length > TENANT_DAYS) await this.#removeTenant();
    await this.#write(name);
    await this.#clock.advance(DAY_MS, { patienceMs: 10_000 });
    await this.#engine.shardParts.shard.flush();
  }

  async #write(prefix: string): Promise<void> {
    const db = this.#db;
    const now = db.clock.now();
    const ids = (count: number) => Array.from({ length: count }, (_, at) => `${prefix}-${at}`);
    const sessions = db.bucket("sessions");
    const changes = sessions.watch();
    await changes.opened;
    const points = ids(20).map((host) => ({
      measurement: "load",
      tags: { host },
      fields: { n: 1 },
    }));
    await Promise.all([
      ...ids(100).map((id, at) => {
        return db.jobs.add(mail, { fails: at < 3, text }, { id, in: (at % 3) * HOUR_MS });
      }),
      ...ids(5).map((id) => db.workflows.start(trial, id, id)),
      ...ids(200).map((id) => db.keys.set(id, text, { px: 2 * DAY_MS })),
      sessions.insertMany(ids(200).map((_id) => ({ _id, at: new Date(now), text }))),
      db.series("metrics").write(points),
    ]);
    await db.workflows.signal(trial, `${prefix}-0`, "paid", {});
    await changes.next();
    await changes.return?.();
    await db.series("metrics").query("SELECT count(n) FROM load GROUP BY host");
  }

  /** Creates a namespace and a user, whose connections stay open until the tenant is removed. */
  async #addTenant(name: string): Promise<Closer[]> {
    const { resp, grpc, mongo, http } = this.#server.readyLine;
    await this.#db.namespaces.create(name);
    const redis = await RespConnection.open(portOf(resp));
    await redis.check(`ACL SETUSER ${name} on >secret allcommands allkeys allchannels`, "+OK\r\n");
    await redis.check(`AUTH ${name} secret`, "+OK\r\n");
    await redis.check(`SET ${name} ${text} EX 3600`, "+OK\r\n");
    redis.ask(`SUBSCRIBE ${name}`);
    await redis.match(/:1\r\n$/);

    const remote = await connect(String(grpc));
    const own = remote.namespace(name);
    const worker = own.jobs.work(mail, {}, () => 0);
    const job = await own.jobs.add(mail, { fails: false, text }, { at: this.#db.clock.now() });
    await job.result();
    await worker.close();
    await own.events.schedule({ topic: "report", name, cron: "0 3 * * *", payload: text });
    await own.keys.set("plan", text);
    await own.zmap.set("plan", text);
    const changes = own.bucket("orders").watch();
    await changes.opened;

    const socket = new MongoSocket(portOf(mongo));
    const documents = Array.from({ length: 10 }, (_, _id) => bson({ _id, text }));
    assert.equal((await socket.ask({ insert: "orders", documents, $db: name }))?.["n"], 10);
    await socket.ask({ find: "orders", $db: name });
    await changes.next();

    const response = await fetch(`http://${http}/api/v1/topics`);
    assert.ok(response.ok, await response.text());
    return [() => redis.close(), () => socket.close(), () => remote.close()];
  }

  async #removeTenant(): Promise<void> {
    const { name, closers } = this.#tenants.shift() ?? assert.fail();
    for (const close of closers) await close();
    const admin = await RespConnection.open(portOf(this.#server.readyLine.resp));
    await admin.check(`ACL DELUSER ${name}`, ":1\r\n");
    admin.close();
    await this.#db.namespaces.remove(name);
    await this.#db.namespaces.purge(name);
  }

  async stop(): Promise<void> {
    while (this.#tenants.length > 0) await this.#removeTenant();
    await this.#server.stopListening();
    await this.#db.close();
  }
}
