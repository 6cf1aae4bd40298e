/**
 * Which tier each test file belongs to, and what it may cost. In each table a key is the beginning
 * of a path, and the longest one that matches a file applies.
 *
 *   quick        `npm test`; needs no other program
 *   integration  real servers, foreign clients, clusters, shards, the browser, installation,
 *                and the slow unit tests
 *   long         `npm run test:long`; CI runs a part of it (long-selection.ts)
 */
import { benchSources } from "./bench-sources.ts";
import { slowUnitTests } from "./slow-unit-tests.ts";

export const tiers = ["quick", "integration", "long"] as const;
export type Tier = (typeof tiers)[number];

type ByPath<T> = Readonly<Record<string, T>>;

/** End-to-end tests of each protocol, kill -9 and old data. CI repeats them on the current Node. */
export const endToEnd: readonly string[] = [
  "test/clients/influx-node.test.ts",
  "test/crash/kill-events.test.ts",
  "test/docs/demo.test.ts",
  "test/end-to-end/database-clock.test.ts",
  "test/end-to-end/grpc-events.test.ts",
  "test/http/http-api.test.ts",
  "test/mongo/driver.test.ts",
  "test/server/node-redis.test.ts",
  "test/upgrade/format-2.test.ts",
  "test/upgrade/shards.test.ts",
  "test/upgrade/upgrade.test.ts",
];

const cluster = ["src/cluster/", "src/log/jetstream/"];
const shardedCluster = [...cluster, "src/sharding/", "src/server/"];
const transactions = ["src/shard/", "src/sharding/", "src/engine/", "test/interruption/"];

/** The parts of the long tier outside bench/, each with the folders whose changes trigger it. */
export const longParts: ByPath<readonly string[]> = {
  "src/cli/cluster/rebuild-cluster.test.ts": [...cluster, "src/cli/cluster/"],
  "src/cluster/broker-storage-monitor.test.ts": cluster,
  "src/protocols/resp/all-in-place-changes.test.ts": [
    "src/engine/keys/",
    "src/models/keys/",
    "src/protocols/resp/commands/",
    "src/protocols/resp/sliced-commands.ts",
    "src/shard/",
    "test/support/in-place-changes.ts",
  ],
  "test/console/pages.test.ts": ["console/", "test/console/", "src/protocols/http/monitor/"],
  "test/contracts/nats-message-feed.test.ts": ["src/log/jetstream/"],
  "test/deploy/rehearsal.test.ts": ["deploy/", "test/deploy/"],
  "test/interruption/long/": transactions,
  "test/interruption/long/grpc-": [...transactions, "src/protocols/grpc/", "src/client/"],
  "test/interruption/long/http.test.ts": [...transactions, "src/protocols/http/"],
  "test/interruption/long/mongo.test.ts": [...transactions, "src/protocols/mongo/"],
  "test/interruption/long/resp.test.ts": [...transactions, "src/protocols/resp/"],
  "test/mongo/layouts/": [
    "src/engine/documents/",
    "src/mql/divided/",
    "src/protocols/mongo/",
    "src/sharding/documents/",
    "src/sharding/transactions/",
    "test/mongo/",
    "test/support/force-layout.ts",
  ],
  "test/runtimes/": [
    "package.json",
    "tools/bundle.ts",
    "src/ports/machine-time.ts",
    "src/ports/real-disk.ts",
    "src/store/lmdb/",
  ],
  "test/runtimes/pm2.test.ts": ["src/server/shared/", "src/client/local-link.ts", "src/ports/"],
  "test/server/blocked-leader.test.ts": [...cluster, "src/server/"],
  "test/server/client-cluster.test.ts": [...cluster, "src/client/"],
  "test/server/continuous-backup-shards.test.ts": [...shardedCluster, "src/engine/backup/"],
  "test/server/detach-shards.test.ts": shardedCluster,
  "test/server/direct-cluster.test.ts": ["src/client/", "src/sharding/topics/"],
  "test/server/emergencies.test.ts": [...cluster, "src/cli/cluster/"],
  "test/server/full-brokers.test.ts": cluster,
  "test/server/handovers.test.ts": [...cluster, "src/protocols/", "src/server/"],
  "test/server/idle-memory.test.ts": ["src/shard/", "src/engine/sessions/", "src/client/"],
  "test/server/into-cluster.test.ts": [...cluster, "src/engine/open/"],
  "test/server/large-batch.test.ts": ["src/jobs/", "src/models/events/results/"],
  "test/server/large-writes.test.ts": cluster,
  "test/server/replicas.test.ts": shardedCluster,
  "test/server/stop-sharded-node.test.ts": [...cluster, "src/server/"],
  "test/server/try-cluster.test.ts": ["deploy/", "src/cli/cluster/"],
  "test/torture/": [...cluster, "test/torture/"],
  "test/torture/resp-fuzz.test.ts": ["src/protocols/resp/"],
  "test/torture/transactions-in-handovers.test.ts": [...shardedCluster, "test/torture/"],
  "test/upgrade/rolling-upgrade.test.ts": [...shardedCluster, "src/base/capabilities.ts"],
};

export const tierByPath: ByPath<Tier> = {
  ...all(["src/", "console/", "tools/", "test/support/", ...endToEnd], "quick"),
  ...all(
    [
      "test/interruption/",
      "test/simulation/events-model.fuzz.test.ts",
      "test/simulation/schedules.test.ts",
      "test/simulation/shard.fuzz.test.ts",
      "test/simulation/transactions.fuzz.test.ts",
    ],
    "quick",
  ),
  "test/": "integration",
  // These tests are beside their sources, but need NATS, Redis, InfluxDB or several processes.
  ...all(
    [
      "src/cli/bench/shard-loads.test.ts",
      "src/cli/cluster/local-nats-cluster.test.ts",
      "src/cli/transfer/bullmq-queue.test.ts",
      "src/cli/transfer/export-bullmq.test.ts",
      "src/cli/transfer/export-redis.test.ts",
      "src/cli/transfer/import-bullmq.test.ts",
      "src/cli/transfer/import-influx.test.ts",
      "src/cli/transfer/real-redis.test.ts",
      "src/cli/transfer/redis-types.test.ts",
      "src/cli/transfer/run-export.test.ts",
      "src/cluster/broker-report.test.ts",
      "src/cluster/check-permissions.test.ts",
      "src/cluster/nats-peer-messaging.test.ts",
      "src/sharding/consolidate-shards.test.ts",
      "src/log/jetstream/connect-nats.test.ts",
      "src/server/processes/child.test.ts",
      "src/server/processes/gateway.test.ts",
      "src/server/processes/shard-process.test.ts",
      "src/server/processes/supervisor.test.ts",
      "tools/audit-bundled.test.ts",
      "tools/testing/shared-brokers.test.ts",
    ],
    "integration",
  ),
  ...all(slowUnitTests, "integration"),
  ...all(["bench/", ...Object.keys(longParts)], "long"),
};

/**
 * Files that get a process of their own: they change what belongs to the process, or mostly wait
 * for other processes, during which time other files can run.
 */
export const ownProcessByPath: ByPath<boolean> = {
  "": false,
  ...all(
    [
      "bench/",
      "src/cli/cluster/rebuild-cluster.test.ts",
      "src/server/processes/supervisor.test.ts",
      "test/console/",
      "test/contracts/jetstream-log.test.ts",
      "test/contracts/jobs.test.ts",
      "test/contracts/nats-message-feed.test.ts",
      "test/crash/",
      "test/deploy/",
      "test/docs/examples",
      "test/end-to-end/",
      "test/interruption/",
      "test/libraries/",
      "test/mongo/cluster.test.ts",
      "test/mongo/layouts/",
      "test/promises/alert-events.test.ts",
      "test/rights/",
      "test/runtimes/",
      "test/server/",
      "test/torture/",
      "test/upgrade/rolling-upgrade.test.ts",
    ],
    true,
  ),
};

const defaultBudgetSeconds: Readonly<Record<Tier, number>> = {
  quick: 3,
  integration: 25,
  long: Number.POSITIVE_INFINITY,
};

/** Seconds of processor time for the files that need more than the default of their tier. */
export const budgetSecondsByPath: ByPath<number> = {
  ...all(endToEnd, 9),
  "src/protocols/resp/sliced-commands.test.ts": 5,
  "test/interruption/sample.test.ts": 12,
  "test/libraries/libraries.test.ts": 45,
  "test/rights/rights.test.ts": 55,
  "test/simulation/": 25,
  "test/simulation/shards.fuzz.test.ts": 60,
};

export function tierOf(file: string): Tier {
  const tier = lookUp(tierByPath, file);
  if (tier === undefined) throw new Error(`No tier of tools/testing/tiers.ts has ${file}`);
  return tier;
}

export function hasOwnProcess(file: string): boolean {
  return lookUp(ownProcessByPath, file) === true;
}

export function budgetSecondsOf(file: string): number {
  return lookUp(budgetSecondsByPath, file) ?? defaultBudgetSeconds[tierOf(file)];
}

/** Returns the folders and files whose changes trigger a long test. */
export function watchedPaths(file: string): readonly string[] {
  if (file.startsWith("bench/")) return benchSources(file);
  return [file, ...(lookUp(longParts, file) ?? [])];
}

function lookUp<T>(table: ByPath<T>, file: string): T | undefined {
  const matches = Object.keys(table).filter((path) => file.startsWith(path));
  const [longest] = matches.sort((a, b) => b.length - a.length);
  return longest === undefined ? undefined : table[longest];
}

function all<T>(paths: readonly string[], value: T): ByPath<T> {
  return Object.fromEntries(paths.map((path) => [path, value]));
}
