/**
 * Defines `cronosdb export`, which copies data from a running server to files or other databases.
 */
import { Command } from "commander";
import type { BullmqExportFlags } from "./transfer/export-bullmq.ts";
import type { MongoTransferFlags } from "./transfer/mongo-connections.ts";
import type { RedisTransferFlags } from "./transfer/redis-connections.ts";
import type { ExportFlags } from "./transfer/run-export.ts";
import { runTransferLazily } from "./transfer/run-lazily.ts";
import { exportTableCommand } from "./transfer/table-commands.ts";
import { transferSubcommand, stdoutDefaultHelp } from "./transfer/transfer-options.ts";

export function exportCommand(): Command {
  return new Command("export")
    .description("Export data from a running server to files or other databases")
    .exitOverride()
    .addCommand(exportTableCommand("csv"))
    .addCommand(exportTableCommand("ndjson"))
    .addCommand(influxCommand())
    .addCommand(redisCommand())
    .addCommand(mongodbCommand())
    .addCommand(bullmqCommand());
}

function influxCommand(): Command {
  return transferSubcommand("influx", "Time series with their policies and continuous queries")
    .argument("[target]", `File, or http://user:password@host:8086; ${stdoutDefaultHelp}`, "-")
    .option("--db <name>", "Only this database")
    .action(async (target: string, given: Omit<ExportFlags, "format">) => {
      const { runExport } = await import("./transfer/run-export.ts");
      const all = { ...given, format: "influx" } as const;
      await runTransferLazily("points", (tally) => runExport(target, all, tally));
    });
}

function redisCommand(): Command {
  return transferSubcommand("redis", "Keys, with their expiry")
    .argument("<target>", "RDB file, - (standard output), or redis://user:password@host:6379/0")
    .option("--namespace <name>", "Namespace of the keys")
    .option("--db <number>", "Copy only the namespace itself, into this Redis database")
    .option("--resp <host:port>", "The server's RESP address; default: port 5484 on its host")
    .action(async (target: string, given: RedisTransferFlags) => {
      const { exportRedis } = await import("./transfer/export-redis.ts");
      await runTransferLazily("keys", (tally) => exportRedis(target, given, tally));
    });
}

function mongodbCommand(): Command {
  return transferSubcommand("mongodb", "Buckets as collections, with their options and indexes")
    .argument("<target>", "New directory for mongorestore, or mongodb://user:password@host:27017")
    .option("--namespace <name>", "Only this namespace")
    .option("--db <name>", "Target database name for that namespace")
    .option("--mongo <host:port>", "The server's --mongo-addr; default: port 27017 on its host")
    .action(async (target: string, given: MongoTransferFlags) => {
      const { exportMongodb } = await import("./transfer/export-mongodb.ts");
      await runTransferLazily("documents", (tally) => exportMongodb(target, given, tally));
    });
}

function bullmqCommand(): Command {
  return transferSubcommand("bullmq", "Unfinished events as jobs, and schedules as job schedulers")
    .argument("<url>", "Redis server that holds the queues: redis://user:password@host:6379/0")
    .option("--topic <name>", "Only this topic")
    .option("--group <name>", "Only events that this group has not finished; default: any group")
    .option("--prefix <text>", "Redis key prefix of the queues", "bull")
    .action(async (url: string, given: BullmqExportFlags) => {
      const { exportBullmq } = await import("./transfer/export-bullmq.ts");
      await runTransferLazily("jobs", (tally) => exportBullmq(url, given, tally));
    });
}
