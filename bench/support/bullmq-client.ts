/** A publisher (using addBulk) or worker process for benchmarking BullMQ (see queue-client.ts). */
import { Queue, Worker } from "bullmq";
import { runQueueClient } from "./queue-client.ts";
import type {
  ClientOptions,
  QueueEvent,
  QueuePublisher,
  QueueWorker,
  WorkLog,
} from "./queue-client.ts";

export interface BullmqTuning {
  /** The number of worker processes. Each runs up to `concurrency` jobs at a time. */
  readonly workers: number;
  readonly concurrency: number;
  /** Whether ioredis sends all commands of one event loop tick in a single write. */
  readonly autoPipelining: boolean;
}

type BullmqOptions = ClientOptions & BullmqTuning;

const queueName = "events";

async function publisher(options: BullmqOptions): Promise<QueuePublisher> {
  const queue = new Queue<QueueEvent>(queueName, { connection: connection(options) });
  await queue.waitUntilReady();
  return {
    async add(events) {
      const now = Date.now();
      const jobs = events.map((event) => ({
        name: "event",
        data: event,
        opts: {
          jobId: `event-${event.number}`,
          delay: Math.max(0, event.due - now),
          timestamp: now,
        },
      }));
      await queue.addBulk(jobs);
    },
    close: () => queue.close(),
  };
}

async function worker(options: BullmqOptions, log: WorkLog): Promise<QueueWorker> {
  const found = new Worker<QueueEvent>(queueName, async ({ data }) => log.received(data), {
    connection: connection(options),
    concurrency: options.concurrency,
    removeOnComplete: { count: 0 },
  });
  found.on("completed", () => log.acknowledged());
  await found.waitUntilReady();
  return found;
}

function connection({ port, autoPipelining: enableAutoPipelining }: BullmqOptions) {
  return { host: "127.0.0.1", port, maxRetriesPerRequest: null, enableAutoPipelining };
}

if (process.argv[1] === import.meta.filename) await runQueueClient({ publisher, worker });
