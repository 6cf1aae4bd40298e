/** `cronosdb export`: data of a running server into files and other databases. */
import { Command } from "commander";
import type { BullmqExportGiven } from "./transfer/export-bullmq.ts";
import type { MongoGiven } from "./transfer/mongo-links.ts";
import type { RedisGiven } from "./transfer/redis-links.ts";
import type { ExportGiven } from "./transfer/run-export.ts";
import { serverHelp, withServer } from "./transfer/transfer-options.ts";
import type { TransferTally } from "./transfer/transfer-tally.ts";

const noFile = "without it, standard output";

export function exportCommand(): Command {
  return new Command("export")
    .description("Write data of a running server into files and other databases")
    .exitOverride()
    .addCommand(rowsCommand("csv"))
    .addCommand(rowsCommand("ndjson"))
    .addCommand(influxCommand())
    .addCommand(redisCommand())
    .addCommand(mongodbCommand())
    .addCommand(bullmqCommand());
}

function formatCommand(format: string, text: string): Command {
  return withServer(new Command(format)).description(text).addHelpText("after", serverHelp);
}

async function run(what: string, task: (tally: TransferTally) => Promise<void>): Promise<void> {
  const { runTransfer } = await import("./transfer/run-transfer.ts");
  process.exitCode = await runTransfer({ what, given: {} }, task);
}

function rowsCommand(format: "csv" | "ndjson"): Command {
  const what = format === "csv" ? "a table" : "lines of JSON";
  return formatCommand(format, `Documents of a bucket, or the result of a query, as ${what}`)
    .argument("[file]", `File; ${noFile}`, "-")
    .option("--bucket <name>", "Bucket of the documents")
    .option("--namespace <name>", "Namespace of the bucket")
    .option("--filter <json>", 'Only documents that match, such as {"age": {"$gt": 30}}')
    .option("--query <text>", "Statement of InfluxQL")
    .option("--db <name>", "Database of the query")
    .action(async (file: string, given: Omit<ExportGiven, "format">) => {
      const { runExport } = await import("./transfer/run-export.ts");
      const noun = "query" in given ? "rows" : "documents";
      await run(noun, (tally) => runExport(file, { ...given, format }, tally));
    });
}

function influxCommand(): Command {
  return formatCommand("influx", "Time series with their policies and continuous queries")
    .argument("[target]", `File, or http://user:password@host:8086; ${noFile}`, "-")
    .option("--db <name>", "Only this database")
    .action(async (target: string, given: Omit<ExportGiven, "format">) => {
      const { runExport } = await import("./transfer/run-export.ts");
      await run("points", (tally) => runExport(target, { ...given, format: "influx" }, tally));
    });
}

function redisCommand(): Command {
  return formatCommand("redis", "Strings and hashes, with their expiry")
    .argument("<target>", "A file such as dump.rdb; - ; or redis://user:password@host:6379/0")
    .option("--namespace <name>", "Namespace of the keys")
    .option("--db <number>", "Database of Redis")
    .option("--resp <host:port>", "Redis protocol of the server; default: port 5484 of its host")
    .action(async (target: string, given: RedisGiven) => {
      const { exportRedis } = await import("./transfer/export-redis.ts");
      await run("keys", (tally) => exportRedis(target, given, tally));
    });
}

function mongodbCommand(): Command {
  return formatCommand("mongodb", "Buckets as collections, with their options and indexes")
    .argument("<target>", "A new folder for mongorestore; or mongodb://user:password@host:27017")
    .option("--namespace <name>", "Only this namespace")
    .option("--db <name>", "Another name for that namespace")
    .option("--mongo <host:port>", "The server's --mongo-addr; default: port 27017 of its host")
    .action(async (target: string, given: MongoGiven) => {
      const { exportMongodb } = await import("./transfer/export-mongodb.ts");
      await run("documents", (tally) => exportMongodb(target, given, tally));
    });
}

function bullmqCommand(): Command {
  return formatCommand("bullmq", "Events that are still to run as jobs, schedules as schedulers")
    .argument("<url>", "The Redis server of the queues: redis://user:password@host:6379/0")
    .option("--topic <name>", "Only this topic")
    .option("--group <name>", "Only events that this group has not finished; default: any group")
    .option("--prefix <text>", "Prefix of the queues in Redis", "bull")
    .action(async (url: string, given: BullmqExportGiven) => {
      const { exportBullmq } = await import("./transfer/export-bullmq.ts");
      await run("jobs", (tally) => exportBullmq(url, given, tally));
    });
}
