/**
 * Defines `cronosdb import`, which copies data from files or other databases to a running server.
 */
import { Command } from "commander";
import type { BullmqImportFlags } from "./transfer/import-bullmq.ts";
import type { InfluxImportFlags } from "./transfer/import-influx.ts";
import type { MongoTransferFlags } from "./transfer/mongo-connections.ts";
import type { RedisTransferFlags } from "./transfer/redis-connections.ts";
import { runImport } from "./transfer/run-lazily.ts";
import { importTableCommand } from "./transfer/table-commands.ts";
import { choiceOption, transferSubcommand, resumeHelp } from "./transfer/transfer-options.ts";
import { tuneGcForBulkTransfer } from "./tune-for-bulk.ts";

export function importCommand(): Command {
  return new Command("import")
    .description("Import data from files or other databases into a running server")
    .addHelpText("after", "\nAn import is safe to repeat: it creates no duplicates.")
    .exitOverride()
    .addCommand(importTableCommand("csv"))
    .addCommand(importTableCommand("ndjson"))
    .addCommand(influxCommand())
    .addCommand(redisCommand())
    .addCommand(mongodbCommand())
    .addCommand(bullmqCommand());
}

function influxCommand(): Command {
  const precisions = ["n", "u", "ms", "s", "m", "h"];
  return transferSubcommand(
    "influx",
    "Points from a line protocol file, or databases and users from InfluxDB 1.x",
  )
    .argument(
      "<source>",
      "File (also from influx_inspect export), - (stdin), or http://user:password@host:8086",
    )
    .option("--dry-run", "Read and check the source without writing anything")
    .option("--resume", resumeHelp)
    .option("--db <name>", "Target database for a file; from a server, import only this database")
    .option("--policy <name>", "Target retention policy for a file")
    .addOption(choiceOption("--precision <unit>", "Timestamp unit of the file", precisions))
    .action(async (source: string, given: InfluxImportFlags) => {
      const { importInflux } = await import("./transfer/import-influx.ts");
      tuneGcForBulkTransfer();
      const scope = { data: "points", name: given.db } as const;
      const about = { what: "points", format: "influx", source, given, scope };
      process.exitCode = await runImport(about, (tally) => {
        return importInflux(source, given, tally);
      });
    });
}

function redisCommand(): Command {
  return transferSubcommand("redis", "Keys from Redis, with their expiry")
    .argument("<source>", "RDB file such as dump.rdb, or redis://user:password@host:6379/0")
    .option("--dry-run", "Read and check the source without writing anything")
    .option("--resume", resumeHelp)
    .option("--db <number>", "Copy only this Redis database into the namespace; default: all")
    .option("--namespace <name>", "Namespace for the keys; created if it is missing")
    .option("--resp <host:port>", "The server's RESP address; default: port 5484 on its host")
    .action(async (source: string, given: RedisTransferFlags) => {
      const { importRedis } = await import("./transfer/import-redis.ts");
      // Do not look up quotas if only --resp is given, because the default HTTP address may belong
      // to a different server.
      const isKnown = given.resp === undefined || (given.server ?? process.env["CRONOS_URL"]);
      const own = { data: "keys", name: given.namespace ?? "global" } as const;
      const scope = isKnown ? own : undefined;
      const about = { what: "keys", format: "redis", source, given, scope };
      process.exitCode = await runImport(about, (tally) => {
        return importRedis(source, given, tally);
      });
    });
}

function mongodbCommand(): Command {
  return transferSubcommand("mongodb", "Collections from MongoDB, with their options and indexes")
    .argument("<source>", "mongodump directory, or mongodb://user:password@host:27017")
    .option("--dry-run", "Read and check the source without writing anything")
    .option("--resume", resumeHelp)
    .option("--db <name>", "Only this database")
    .option("--namespace <name>", "Target namespace for that database")
    .option("--mongo <host:port>", "The server's --mongo-addr; default: port 27017 on its host")
    .action(async (source: string, given: MongoTransferFlags) => {
      const { importMongodb } = await import("./transfer/import-mongodb.ts");
      const scope = { data: "documents", name: given.namespace ?? given.db } as const;
      const about = { what: "documents", format: "mongodb", source, given, scope };
      process.exitCode = await runImport(about, (tally) => {
        return importMongodb(source, given, tally);
      });
    });
}

function bullmqCommand(): Command {
  return transferSubcommand(
    "bullmq",
    "Delayed and waiting BullMQ jobs as events, and job schedulers as schedules",
  )
    .argument("<url>", "Redis server that holds the queues: redis://user:password@host:6379/0")
    .option("--dry-run", "Read and check the source without writing anything")
    .option("--queue <name>", "Only this queue")
    .option("--prefix <text>", "Redis key prefix of the queues", "bull")
    .option("--time-zone <name>", "Time zone of the workers, for patterns without tz")
    .action(async (url: string, given: BullmqImportFlags) => {
      const { importBullmq } = await import("./transfer/import-bullmq.ts");
      const { runTransfer } = await import("./transfer/run-transfer.ts");
      const scope = { data: "events", name: "global" } as const;
      process.exitCode = await runTransfer({ what: "events", given, scope }, (tally) => {
        return importBullmq(url, given, tally);
      });
    });
}
