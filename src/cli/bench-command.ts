/** Defines `cronosdb bench`, which runs the load generator in bench/ against a running server. */
import { Command, InvalidArgumentError, Option } from "commander";
import { tmpdir } from "node:os";
import { CronosError, toCronosError } from "../base/errors.ts";
import { SHARDS_MAX } from "../cluster/slot-map.ts";
import { RealDisk } from "../ports/real-disk.ts";
import { parseSize } from "../base/parse-size.ts";
import { parseDuration } from "../server/config/units.ts";
import { exitCodes } from "../server/exit-codes.ts";
import type { BenchOptions, BenchProfile } from "./bench/bench-options.ts";
import { resolveBenchOptions, benchProfiles } from "./bench/bench-options.ts";
import { formatProgress, formatResult, isBenchFreeOfErrors } from "./bench/bench-result.ts";
import { shardBenchmarkNames } from "./bench/shard-benchmark-names.ts";
import type { ShardBenchmarkName } from "./bench/shard-benchmark-names.ts";

const SHARDS_DURATION_MS = 5_000;
const SHARDS_WARM_UP_MS = 5_000;
const MOVED_BYTES = 64 * 2 ** 20;

const profiles = Object.keys(benchProfiles) as BenchProfile[];

/** The flags that override a workload's defaults, keyed by the option that each flag replaces. */
const overrides = {
  publishers: numberOption("--publishers <number>", "Concurrent publishing loops or streams"),
  connections: numberOption("--connections <number>", "Connections that the publishers share"),
  batch: numberOption("--batch <number>", "Events per call"),
  payloadBytes: option("--payload-size <size>", "Payload size of an event", parseSize),
  delayMs: option("--delay <duration>", "Time from publishing to the due time", parseDuration),
  durationMs: option("--duration <duration>", "How long to publish", parseDuration),
  events: numberOption("--events <number>", "Number of events to publish, instead of --duration"),
  rate: numberOption("--rate <number>", "Events per second; 0: as many as possible"),
  topics: numberOption("--topics <number>", "Number of topics; use several to load several shards"),
  subscribers: numberOption("--subscribers <number>", "Subscribers per topic, in one group"),
  credits: numberOption("--credits <number>", "Maximum unacknowledged events per subscriber"),
  partitions: numberOption("--partitions <number>", "Partitions per topic; 0: server default"),
} as const satisfies Partial<Record<keyof BenchOptions, Option>>;

export function benchCommand(): Command {
  const command = new Command("bench")
    .description("Benchmark a running server: publish, receive and acknowledge events")
    .argument("[workload]", `One of ${profiles.join(", ")}`, profileOf, "harness")
    .option("--address <address>", "host:port of the server's gRPC interface")
    .option("--keep-topic", "Do not delete the topic afterwards")
    .option("--json", "Write the result as JSON to standard output")
    .exitOverride();
  for (const each of Object.values(overrides)) command.addOption(each);
  command.addCommand(shardsCommand());
  return command.action(async (profile: BenchProfile, given: Readonly<Record<string, unknown>>) => {
    process.exit(
      await bench(
        resolveBenchOptions(profile, benchOverridesFromFlags(given)),
        given["json"] === true,
      ),
    );
  });
}

interface ShardsFlags {
  readonly processes: readonly number[];
  readonly dataDir: string;
  readonly only?: readonly ShardBenchmarkName[];
  readonly warmUp?: number;
  readonly moveSize?: number;
  /** `duration` and `json` are inherited from the parent command, `bench`. */
  readonly duration?: number;
  readonly json?: boolean;
}

function shardsCommand(): Command {
  return new Command("shards")
    .description("Start servers with different numbers of shards and compare them")
    .option("--processes <numbers>", "Shard counts for the throughput test", countsOf, [1, 2, 4])
    .option("--data-dir <directory>", "Directory for the servers' temporary data", tmpdir())
    .option("--only <names>", `Tests to run: ${shardBenchmarkNames.join(", ")}`, measurementsOf)
    .addOption(option("--warm-up <duration>", "Warm-up time (default 5s)", parseDuration))
    .addOption(option("--move-size <size>", "Size of the moved shard (default 64MB)", movedBytesOf))
    .addHelpText("after", "\nAlso accepts --duration (per test, default 5s) and --json.")
    .exitOverride()
    .action(async (_own: unknown, command: Command) => {
      const flags = command.optsWithGlobals<ShardsFlags>();
      const given = Object.keys(command.parent?.opts() ?? {});
      const other = given.find((name) => name !== "duration" && name !== "json");
      const flag = command.parent?.options.find((each) => each.attributeName() === other)?.long;
      if (flag !== undefined) command.error(`error: ${flag} is not a flag of bench shards`);
      if (flags.duration === 0) command.error("error: --duration must be more than 0, as in 5s");
      process.exit(await benchShards(flags));
    });
}

async function benchShards(flags: ShardsFlags): Promise<number> {
  const { benchmarkShardCounts: compareShards, formatShardComparison: shownComparison } =
    await import("./bench/compare-shards.ts");
  // On a signal, call process.exit(), whose handlers stop the servers and remove their data.
  const exit = (): never => process.exit(exitCodes.fault);
  process.on("SIGINT", exit).on("SIGTERM", exit);
  try {
    if (!(await new RealDisk().exists(flags.dataDir))) {
      throw new CronosError("NOT_FOUND", `Directory ${flags.dataDir} of --data-dir does not exist`);
    }
    const all = await compareShards({
      program: process.argv[1] ?? "",
      parent: flags.dataDir,
      counts: flags.processes,
      only: flags.only ?? shardBenchmarkNames,
      movedBytes: flags.moveSize ?? MOVED_BYTES,
      warmUpMs: flags.warmUp ?? SHARDS_WARM_UP_MS,
      durationMs: flags.duration ?? SHARDS_DURATION_MS,
      progress: (line) => void process.stderr.write(`${line}\n`),
    });
    process.stdout.write(`${flags.json === true ? JSON.stringify(all) : shownComparison(all)}\n`);
    return (all.move?.failed ?? 0) === 0 ? exitCodes.ok : exitCodes.fault;
  } catch (error) {
    process.stderr.write(`cronosdb: ${toCronosError(error).message}\n`);
    return exitCodes.fault;
  }
}

function countsOf(text: string): number[] {
  const counts = text.split(",").map((each) => (/^\s*\d+\s*$/.test(each) ? Number(each) : 0));
  if (counts.every((count) => count >= 1 && count <= SHARDS_MAX)) return counts;
  throw new InvalidArgumentError(`Use numbers from 1 to ${SHARDS_MAX}, as in 1,2,4.`);
}

function measurementsOf(text: string): ShardBenchmarkName[] {
  return text.split(",").map((name) => {
    const known = shardBenchmarkNames.find((each) => each === name.trim());
    if (known !== undefined) return known;
    throw new InvalidArgumentError(`Use some of ${shardBenchmarkNames.join(",")}.`);
  });
}

function movedBytesOf(text: string): number {
  const bytes = parseSize(text) ?? 0;
  if (bytes > 0) return bytes;
  throw new InvalidArgumentError("Use a size, as in 64MB or 1GB.");
}

/** Runs the workload. Returns exit status 0 if no event was lost, early, duplicated or rejected. */
async function bench(options: BenchOptions, isJson: boolean): Promise<number> {
  const { runBench } = await import("./bench/run-bench.ts");
  try {
    const result = await runBench(options, {
      progress: (progress) => void process.stderr.write(`${formatProgress(progress)}\n`),
    });
    process.stdout.write(`${isJson ? JSON.stringify(result) : formatResult(result)}\n`);
    return isBenchFreeOfErrors(result) ? exitCodes.ok : exitCodes.fault;
  } catch (error) {
    process.stderr.write(`cronosdb: ${toCronosError(error).message}\n`);
    return exitCodes.fault;
  }
}

/** Converts the parsed flags to overrides of the workload's options. */
export function benchOverridesFromFlags(
  given: Readonly<Record<string, unknown>>,
): Partial<BenchOptions> {
  const { address, keepTopic } = given;
  const numbers = Object.entries(overrides).flatMap(([name, each]) => {
    const value = given[each.attributeName()];
    return typeof value === "number" ? [[name, value] as const] : [];
  });
  return {
    ...(typeof address === "string" ? { address } : {}),
    ...(keepTopic === true ? { keepTopic } : {}),
    ...Object.fromEntries(numbers),
  };
}

function profileOf(text: string): BenchProfile {
  const profile = profiles.find((each) => each === text);
  if (profile === undefined) throw new InvalidArgumentError(`Use one of ${profiles.join(", ")}.`);
  return profile;
}

function numberOption(flag: string, text: string): Option {
  return option(flag, text, (value) => (/^\d+$/.test(value) ? Number(value) : undefined));
}

function option(flag: string, text: string, parse: (value: string) => number | undefined): Option {
  return new Option(flag, text).argParser((value) => {
    const parsed = parse(value);
    if (parsed === undefined) throw new InvalidArgumentError(`It cannot be ${value}.`);
    return parsed;
  });
}
