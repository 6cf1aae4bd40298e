/**
 * A publisher or worker process for benchmarking beanstalkd (see queue-client.ts).
 *
 * beanstalkd has no batch command, so the puts of a batch are pipelined on one or more connections,
 * and the batch completes with the last reply. A worker sends the delete of a job together with the
 * reserve for the next job.
 */
import { BeanstalkdConnection } from "./beanstalkd-connection.ts";
import type { ReservedJob } from "./beanstalkd-connection.ts";
import { runQueueClient } from "./queue-client.ts";
import type {
  ClientOptions,
  QueueEvent,
  QueuePublisher,
  QueueWorker,
  WorkLog,
} from "./queue-client.ts";

export interface BeanstalkdTuning {
  /** The number of connections that the publisher and the worker each open. */
  readonly connections: number;
  /** The number of consecutive puts sent on one connection before moving to the next. */
  readonly depth: number;
}

type BeanstalkdOptions = ClientOptions & BeanstalkdTuning;

const tube = "events";

async function publisher(options: BeanstalkdOptions): Promise<QueuePublisher> {
  const connections = await connect(options, (connection) => connection.use(tube));
  const { depth } = options;
  let turns = 0;
  const put = async (connection: BeanstalkdConnection, event: QueueEvent): Promise<void> => {
    // Round the delay up to whole seconds, so that a job is never early.
    const seconds = Math.max(0, Math.ceil((event.due - Date.now()) / 1000));
    await connection.put(JSON.stringify(event), seconds);
  };
  return {
    async add(events) {
      const first = turns;
      turns += Math.ceil(events.length / depth);
      await Promise.all(
        events.map((event, at) => {
          const turn = first + Math.floor(at / depth);
          return put(connections[turn % connections.length] as BeanstalkdConnection, event);
        }),
      );
    },
    close: () => closeAll(connections),
  };
}

async function worker(options: BeanstalkdOptions, log: WorkLog): Promise<QueueWorker> {
  const connections = await connect(options, (connection) => connection.watch(tube));
  const loops = Promise.all(connections.map((connection) => workOff(connection, log)));
  return {
    async close() {
      await closeAll(connections);
      await loops;
    },
  };
}

/** Reserves and deletes jobs until the connection is closed. */
async function workOff(connection: BeanstalkdConnection, log: WorkLog): Promise<void> {
  let next: Promise<ReservedJob | undefined> = connection.reserve();
  for (let job = await next; job !== undefined; job = await next) {
    log.received(JSON.parse(job.body) as QueueEvent);
    const deleted = connection.delete(job.id);
    next = connection.reserve();
    await deleted;
    log.acknowledged();
  }
}

function connect(
  { port, connections }: BeanstalkdOptions,
  prepare: (connection: BeanstalkdConnection) => Promise<void>,
): Promise<BeanstalkdConnection[]> {
  return Promise.all(
    Array.from({ length: connections }, async () => {
      const connection = await BeanstalkdConnection.connect(port);
      await prepare(connection);
      return connection;
    }),
  );
}

async function closeAll(connections: readonly BeanstalkdConnection[]): Promise<void> {
  await Promise.all(connections.map((connection) => connection.close()));
}

if (process.argv[1] === import.meta.filename) await runQueueClient({ publisher, worker });
