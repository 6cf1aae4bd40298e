/** A simulated embedded database for testing handlers that crash their own process. */
import type { TestContext } from "node:test";
import type { Engine } from "../../src/engine/engine.ts";
import type { DeadLetter, EventDelivery, WorkOptions } from "../../src/engine/events/events-api.ts";
import { waitForIdle } from "./engine-fixture.ts";
import { SimulatedNode } from "./simulated-node.ts";

export const inProgressFilePath = "data/in-work";
export const neverSettles = new Promise<never>(() => {});

export type Handler = (event: EventDelivery) => unknown;

/** A handler that holds its event until the delivery's signal is aborted. */
export function blockUntilAborted({ signal }: EventDelivery): Promise<never> {
  return new Promise((_, reject) => signal.addEventListener("abort", reject));
}

export class CrashableDatabase {
  readonly node = new SimulatedNode(1);
  #db: Engine | undefined;
  #handed: string[] = [];
  #life = 0;

  static async start(t: TestContext, maxAttempts = 3): Promise<CrashableDatabase> {
    const lives = new CrashableDatabase();
    await lives.open();
    const topic = { partitions: 1, maxAttempts, retryBackoffMs: 1000 };
    await lives.db.events.configureTopic("t", topic);
    t.after(() => void lives.die());
    return lives;
  }

  async open(): Promise<void> {
    this.#life++;
    this.#db = await this.node.open();
    await waitForIdle();
  }

  get db(): Engine {
    if (this.#db === undefined) throw new Error("The database was never opened");
    return this.#db;
  }

  async publish(...ids: readonly string[]): Promise<void> {
    const at = this.node.clock.now();
    await this.db.events.publishBatch(ids.map((id) => ({ topic: "t", id, at, payload: id })));
  }

  /** Starts a worker. `handler` is no longer called once this simulated process has died. */
  async work(handler: Handler, options: Partial<WorkOptions> = {}): Promise<void> {
    const life = this.#life;
    const onFailure = (): void => {};
    this.db.events.work({ topic: "t", group: "g", onFailure, ...options }, (event) => {
      if (life !== this.#life) return neverSettles;
      this.#handed.push(`${event.id}@${event.attempt}`);
      return handler(event);
    });
    await waitForIdle();
  }

  /** Kills the process immediately. Returns a promise that never settles, for use in handlers. */
  die(): Promise<never> {
    this.#life++;
    this.node.die("kill");
    return neverSettles;
  }

  /** Shuts down gracefully, giving handlers 30 seconds to finish. */
  async close(): Promise<void> {
    const closed = this.db.close();
    await this.advance(30_000);
    await closed;
  }

  async advance(ms: number): Promise<void> {
    await this.node.clock.advance(ms);
    await waitForIdle();
  }

  /** Runs time slices, without advancing the clock, until the promise has settled. */
  async settled<T>(promise: Promise<T>): Promise<T> {
    const state = { isDone: false };
    const result = promise.finally(() => (state.isDone = true));
    result.catch(() => {});
    while (!state.isDone) await this.advance(0);
    return result;
  }

  /** Returns the deliveries since the last call as a space-separated list of "id@attempt". */
  take(): string {
    return this.#handed.splice(0).join(" ");
  }

  async deadLetters(): Promise<readonly DeadLetter[]> {
    return (await this.db.events.listDeadLetters({ topic: "t", group: "g" })).items;
  }

  async marks(): Promise<Buffer> {
    const file = await this.node.disk.open(inProgressFilePath, { mode: "read" });
    const bytes = Buffer.alloc(await file.size());
    await file.read(bytes, 0);
    return bytes;
  }

  setMarks(bytes: Buffer): void {
    this.node.disk.openWriter(inProgressFilePath).write(bytes, 0);
  }
}
