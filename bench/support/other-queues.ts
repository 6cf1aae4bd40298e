/**
 * The queues that CronosDB is compared with, and the client settings to try for each. The
 * comparison uses the settings that turn out fastest.
 */
import type { BenchOptions } from "../../src/cli/bench/bench-options.ts";
import type { BenchResult } from "../../src/cli/bench/bench-result.ts";
import type { BeanstalkdTuning } from "./beanstalkd-client.ts";
import { withBeanstalkd } from "./beanstalkd.ts";
import type { BullmqTuning } from "./bullmq-client.ts";
import { runQueueLoad } from "./queue-load.ts";
import { withRedis } from "./redis.ts";
import type { RedisMode } from "./redis.ts";

export type QueueName = RedisMode | "beanstalkd";

/** A queue with one particular choice of client settings. */
export interface TunedQueue {
  readonly tuning: BullmqTuning | BeanstalkdTuning;
  /** Runs a load on an empty server. */
  run(options: BenchOptions): Promise<BenchResult>;
}

/** More workers do not help on a few cores. */
const bullmqTunings: readonly BullmqTuning[] = [
  { workers: 1, concurrency: 100, autoPipelining: false },
  { workers: 2, concurrency: 50, autoPipelining: false },
  { workers: 1, concurrency: 100, autoPipelining: true },
  { workers: 2, concurrency: 50, autoPipelining: true },
  { workers: 2, concurrency: 200, autoPipelining: true },
];

const beanstalkdTunings: readonly BeanstalkdTuning[] = [
  { connections: 10, depth: 100 },
  { connections: 1, depth: 100 },
  { connections: 10, depth: 10 },
  { connections: 50, depth: 10 },
];

export const otherQueues: Readonly<Record<QueueName, readonly TunedQueue[]>> = {
  always: bullmqTunings.map((tuning) => bullmq("always", tuning)),
  everysec: bullmqTunings.map((tuning) => bullmq("everysec", tuning)),
  snapshots: bullmqTunings.map((tuning) => bullmq("snapshots", tuning)),
  beanstalkd: beanstalkdTunings.map(beanstalkd),
};

function bullmq(mode: RedisMode, tuning: BullmqTuning): TunedQueue {
  const load = { program: "bullmq-client.js", workers: tuning.workers, dueStepMs: 1 } as const;
  return {
    tuning,
    run: (options) => withRedis(mode, (port) => runQueueLoad({ ...load, port, tuning }, options)),
  };
}

function beanstalkd(tuning: BeanstalkdTuning): TunedQueue {
  const load = { program: "beanstalkd-client.js", workers: 1, dueStepMs: 1000 } as const;
  return {
    tuning,
    run: (options) => withBeanstalkd((port) => runQueueLoad({ ...load, port, tuning }, options)),
  };
}
