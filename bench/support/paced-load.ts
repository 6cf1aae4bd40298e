/**
 * An open-loop workload for a cluster. It uses keys on all nodes through ioredis and connect(), a
 * divided bucket through MongoDB's driver, and jobs, which are timed until their handlers run. All
 * clients have their default settings. Requests are sent at a fixed rate regardless of replies, so
 * a pause adds latency to every request sent during it.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { MongoClient } from "mongodb";
import { must } from "../../src/base/assert.ts";
import { connect } from "../../src/client/connect.ts";
import { defineJob } from "../../src/jobs/define-job.ts";
import type { NodeProcess } from "../../test/support/node-process.ts";
import type { Measurements } from "./figures.ts";

type Request = (key: string) => Promise<unknown>;

export class PacedLoad {
  /** Requests per second. */
  rate = 100;
  readonly #requests: (readonly [client: string, Request])[] = [];
  readonly #closers: (() => unknown)[] = [];
  readonly #keys: number;
  #reconnects = 0;

  private constructor(keys: number) {
    this.#keys = keys;
  }

  static async start(nodes: readonly NodeProcess[], keys: number): Promise<PacedLoad> {
    const load = new PacedLoad(keys);
    for (const { ports, ready } of nodes) {
      const redis = new Redis(ports.resp, "127.0.0.1").on("error", () => {});
      redis.on("reconnecting", () => load.#reconnects++);
      const db = await connect([...new Set([ready.grpc, ...nodes.map((it) => it.ready.grpc)])]);
      load.#add(
        "RESP",
        (key) => redis.set(key, key),
        (key) => redis.exists(key),
      );
      load.#add(
        "gRPC",
        (key) => db.keys.set(key, key),
        (key) => db.keys.exists(key),
      );
      load.#closers.push(
        () => redis.disconnect(),
        () => db.close(),
      );
    }
    await load.#addDocuments(nodes);
    await load.#addJobs(nodes);
    return load;
  }

  #add(client: string, ...requests: Request[]): void {
    for (const request of requests) this.#requests.push([client, request]);
  }

  async #addDocuments(nodes: readonly NodeProcess[]): Promise<void> {
    const mongo = new MongoClient(`mongodb://${nodes.map((node) => node.mongoAddress).join()}`);
    this.#closers.push(() => mongo.close());
    const items = await mongo.db("shop").createCollection<{ _id: string; n: number }>("items");
    await mongo.db("admin").command({ shardCollection: "shop.items", key: { _id: "hashed" } });
    const write: Request = (_id) => items.updateOne({ _id }, { $inc: { n: 1 } }, { upsert: true });
    const read: Request = (_id) => items.findOne({ _id });
    this.#add("MongoDB", write, read, write, read);
  }

  async #addJobs(nodes: readonly NodeProcess[]): Promise<void> {
    const db = await connect(nodes.map(({ ready }) => ready.grpc));
    this.#closers.push(() => db.close());
    const handled: (() => void)[] = [];
    for (const { name } of nodes) {
      const job = defineJob<number>(`mail-${name}`);
      await db.events.configureTopic(job.topic, {});
      db.jobs.work(job, { concurrency: 10 }, (number) => handled[number]?.());
      this.#add("jobs", () => {
        const done = new Promise<void>((resolve) => handled.push(resolve));
        return Promise.all([db.jobs.add(job, handled.length - 1), done]);
      });
    }
  }

  async during(name: string, work: () => Promise<unknown>): Promise<Measurements> {
    const began = performance.now();
    const state = { isOver: false, failed: 0 };
    const answers: Promise<{ readonly client: string; readonly ms: number }>[] = [];
    const fail = (error: unknown): void => {
      if (state.failed++ === 0) console.error(`${name}: ${String(error)}`);
    };
    const send = async (): Promise<void> => {
      for (let n = 0; !state.isOver; n++) {
        const due = began + (n * 1_000) / this.rate;
        await sleep(Math.max(0, due - performance.now()));
        const [client, request] = must(this.#requests[n % this.#requests.length]);
        const answer = request(`key:${(n * 7_919) % this.#keys}`).catch(fail);
        answers.push(answer.then(() => ({ client, ms: performance.now() - due })));
      }
    };
    this.#reconnects = 0;
    await Promise.all([send(), work().finally(() => (state.isOver = true))]);
    const times = (await Promise.all(answers)).sort((a, b) => a.ms - b.ms);
    const slowest = new Map(times.map(({ client, ms }) => [`${name}: slowest ms, ${client}`, ms]));
    return {
      [`${name}: requests`]: times.length,
      [`${name}: failed`]: state.failed,
      [`${name}: RESP reconnects`]: this.#reconnects,
      [`${name}: p99 ms`]: times[Math.floor(times.length * 0.99)]?.ms ?? 0,
      ...Object.fromEntries(slowest),
    };
  }

  async close(): Promise<void> {
    for (const close of this.#closers) await close();
  }
}
