/** Runs unmodified BullMQ against a server process. Its state must survive kill -9. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { FlowProducer, Queue, QueueEvents, Worker } from "bullmq";
import type { Job } from "bullmq";
import { ServerProcess } from "../support/server-process.ts";
import { untilEqual } from "../support/until.ts";

const HOUR_MS = 3_600_000;

/** The clients of one scenario, which has its own queue. */
class Clients {
  readonly queue: Queue;
  /** The names of jobs, in the order in which they were started. */
  readonly started: string[] = [];
  readonly #open: { close(): Promise<void> }[] = [];
  readonly #options;

  constructor(name: string, port: number) {
    this.#options = { connection: { host: "127.0.0.1", port } };
    this.queue = this.#own(new Queue(name, this.#options));
  }

  work(handle: (job: Job) => unknown = () => {}): void {
    const run = async (job: Job): Promise<unknown> => {
      this.started.push(job.name);
      return handle(job);
    };
    this.#own(new Worker(this.queue.name, run, { ...this.#options, lockDuration: HOUR_MS }));
  }

  take(token: string): Promise<Job | undefined> {
    const worker = new Worker(this.queue.name, null, { ...this.#options, lockDuration: HOUR_MS });
    return this.#own(worker).getNextJob(token, { block: false });
  }

  flows(): FlowProducer {
    return this.#own(new FlowProducer(this.#options));
  }

  allEvents(): QueueEvents {
    return this.#own(new QueueEvents(this.queue.name, { ...this.#options, lastEventId: "0" }));
  }

  completed(count: number): Promise<void> {
    return untilEqual(() => this.queue.getCompletedCount(), count);
  }

  async close(): Promise<void> {
    await Promise.all(this.#open.map((each) => each.close()));
  }

  #own<T extends { close(): Promise<void> }>(client: T): T {
    this.#open.push(client);
    return client;
  }
}

type Phase = "before" | "after";

const scenarios: Record<string, Record<Phase, (clients: Clients) => Promise<void>>> = {
  delays: {
    async before({ queue }) {
      await queue.add("late", {}, { delay: HOUR_MS });
      await queue.add("stored", {}, { delay: 1 });
    },
    async after(clients) {
      clients.work((job) => Date.now() - job.timestamp);
      await clients.completed(1);
      await clients.queue.add("soon", {}, { delay: 100, jobId: "soon" });
      await clients.completed(2);
      assert.ok((await clients.queue.getJob("soon"))?.returnvalue >= 100);
      await clients.queue.promoteJobs();
      await untilEqual(() => clients.started, ["stored", "soon", "late"]);
    },
  },
  retries: {
    async before(clients) {
      await clients.queue.add("failing", {}, { attempts: 3, backoff: 10 });
      await (await clients.take("token"))?.moveToFailed(new Error("first"), "token");
    },
    async after(clients) {
      clients.work((job) => Promise.reject(new Error(`after ${job.attemptsMade}`)));
      await untilEqual(async () => (await clients.queue.getFailed())[0]?.failedReason, "after 2");
      assert.equal(clients.started.length, 2);
    },
  },
  priorities: {
    async before({ queue }) {
      const priorities = Object.entries({ d: 2_000_000, c: 2_000_000, a: 5, b: 1 });
      for (const [name, priority] of priorities) await queue.add(name, {}, { priority });
    },
    async after(clients) {
      clients.work();
      await untilEqual(() => clients.started, ["b", "a", "d", "c"]);
    },
  },
  flow: {
    async before(clients) {
      const queueName = clients.queue.name;
      const children = ["a", "b"].map((name) => ({ name, queueName }));
      await clients.flows().add({ name: "sum", queueName, children });
      await (await clients.take("token"))?.moveToCompleted(40, "token", false);
    },
    async after(clients) {
      const results: unknown[] = [];
      clients.allEvents().on("completed", ({ returnvalue }) => results.push(returnvalue));
      clients.work(async (job) => {
        if (job.name !== "sum") return 2;
        return Object.values(await job.getChildrenValues<number>()).reduce((a, b) => a + b);
      });
      await untilEqual(() => results, [40, 2, 42]);
    },
  },
  pause: {
    async before({ queue }) {
      await queue.add("first", {});
      await queue.pause();
      await queue.add("second", {});
    },
    async after(clients) {
      assert.equal(await clients.take("token"), undefined);
      clients.work();
      await clients.queue.resume();
      await untilEqual(() => clients.started, ["first", "second"]);
    },
  },
  locks: {
    async before(clients) {
      await clients.queue.add("active", {});
      await clients.take("owner");
    },
    async after(clients) {
      const [job] = await clients.queue.getActive();
      assert.ok(job);
      await assert.rejects(job.moveToCompleted(1, "other", false), /Lock mismatch/);
      await job.moveToCompleted(1, "owner", false);
      await clients.completed(1);
    },
  },
};

test("BullMQ continues its jobs after kill -9", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "cronos-bullmq-"));
  t.after(() => rm(directory, { recursive: true, force: true }));
  for (const phase of ["before", "after"] as const) {
    const server = await ServerProcess.start(directory);
    for (const [name, scenario] of Object.entries(scenarios)) {
      await t.test(`${name}, ${phase} the kill`, async () => {
        const clients = new Clients(name, server.respPort);
        await scenario[phase](clients).finally(() => clients.close());
      });
    }
    await server.stop("SIGKILL");
  }
});
