/**
 * Reads and writes of keys through all nodes, with ioredis and connect() in their default settings.
 * Requests are sent by the clock, not after replies, so a pause counts for all requests in it.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { must } from "../../src/base/assert.ts";
import { connect } from "../../src/client/connect.ts";
import type { NodeProcess } from "../../test/support/node-process.ts";
import type { Figures } from "./figures.ts";

const EVERY_MS = 10;

export class PacedLoad {
  readonly #requests: ((key: string) => Promise<unknown>)[] = [];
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
      load.#requests.push((key) => redis.set(key, key), (key) => redis.exists(key));
      load.#requests.push((key) => db.keys.set(key, key), (key) => db.keys.exists(key));
      load.#closers.push(() => redis.disconnect(), () => db.close());
    }
    return load;
  }

  async during(name: string, work: () => Promise<unknown>): Promise<Figures> {
    const [began, state] = [performance.now(), { isOver: false, failed: 0 }];
    const answers: Promise<number>[] = [];
    const fail = (error: unknown): void => {
      if (state.failed++ === 0) console.error(`${name}: ${String(error)}`);
    };
    const send = async (): Promise<void> => {
      for (let n = 0; !state.isOver; n++) {
        const due = began + n * EVERY_MS;
        await sleep(Math.max(0, due - performance.now()));
        const request = must(this.#requests[n % this.#requests.length]);
        const answer = request(`key:${(n * 7_919) % this.#keys}`).catch(fail);
        answers.push(answer.then(() => performance.now() - due));
      }
    };
    this.#reconnects = 0;
    await Promise.all([send(), work().finally(() => (state.isOver = true))]);
    const times = (await Promise.all(answers)).sort((a, b) => a - b);
    return {
      [`${name}: requests`]: times.length,
      [`${name}: failed`]: state.failed,
      [`${name}: RESP reconnects`]: this.#reconnects,
      [`${name}: p99 ms`]: times[Math.floor(times.length * 0.99)] ?? 0,
      [`${name}: slowest ms`]: times.at(-1) ?? 0,
    };
  }

  async close(): Promise<void> {
    for (const close of this.#closers) await close();
  }
}
