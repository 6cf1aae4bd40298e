/** `cronosdb import`: data of other programs into a running server. */
import { Command } from "commander";
import type { BullmqGiven } from "./transfer/import-bullmq.ts";
import type { InfluxGiven } from "./transfer/import-influx.ts";
import type { MongoGiven } from "./transfer/mongo-links.ts";
import type { RedisGiven } from "./transfer/redis-links.ts";
import { runImport } from "./transfer/run-lazily.ts";
import { importTableCommand } from "./transfer/table-commands.ts";
import { choice, resumeHelp, serverHelp, withServer } from "./transfer/transfer-options.ts";
import { tuneForBulk } from "./tune-for-bulk.ts";

export function importCommand(): Command {
  return new Command("import")
    .description("Write data of files and other databases into a running server")
    .addHelpText("after", "\nAn import can be run again: it doubles nothing.")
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
  return withServer(new Command("influx"))
    .description("Points of a file of line protocol, or databases and users of InfluxDB 1.x")
    .argument(
      "<source>",
      "File, also of influx_inspect export; - ; or http://user:password@host:8086",
    )
    .option("--dry-run", "Read everything, and write nothing")
    .option("--resume", resumeHelp)
    .option("--db <name>", "Database of the lines; of a server: only this one")
    .option("--policy <name>", "Retention policy of the lines")
    .addOption(choice("--precision <unit>", "Unit of the times of the lines", precisions))
    .addHelpText("after", serverHelp)
    .action(async (source: string, given: InfluxGiven) => {
      const { importInflux } = await import("./transfer/import-influx.ts");
      tuneForBulk();
      const scope = { data: "points", name: given.db } as const;
      const about = { what: "points", format: "influx", source, given, scope };
      process.exitCode = await runImport(about, (tally) => {
        return importInflux(source, given, tally);
      });
    });
}

function redisCommand(): Command {
  return withServer(new Command("redis"))
    .description("Strings and hashes of Redis, with their expiry")
    .argument("<source>", "A dump such as dump.rdb; or redis://user:password@host:6379/0")
    .option("--dry-run", "Read everything, and write nothing")
    .option("--resume", resumeHelp)
    .option("--db <number>", "Database of Redis")
    .option("--namespace <name>", "Namespace for the keys; created if it is missing")
    .option("--resp <host:port>", "Redis protocol of the server; default: port 5484 of its host")
    .addHelpText("after", serverHelp)
    .action(async (source: string, given: RedisGiven) => {
      const { importRedis } = await import("./transfer/import-redis.ts");
      // With --resp alone, the default HTTP address may be that of another server.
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
  return withServer(new Command("mongodb"))
    .description("Collections of MongoDB, with their options and indexes")
    .argument("<source>", "A folder that mongodump wrote; or mongodb://user:password@host:27017")
    .option("--dry-run", "Read everything, and write nothing")
    .option("--resume", resumeHelp)
    .option("--db <name>", "Only this database")
    .option("--namespace <name>", "Another name for that database")
    .option("--mongo <host:port>", "The server's --mongo-addr; default: port 27017 of its host")
    .addHelpText("after", serverHelp)
    .action(async (source: string, given: MongoGiven) => {
      const { importMongodb } = await import("./transfer/import-mongodb.ts");
      const scope = { data: "documents", name: given.namespace ?? given.db } as const;
      const about = { what: "documents", format: "mongodb", source, given, scope };
      process.exitCode = await runImport(about, (tally) => {
        return importMongodb(source, given, tally);
      });
    });
}

function bullmqCommand(): Command {
  return withServer(new Command("bullmq"))
    .description(
      "Delayed and waiting jobs of BullMQ as events, and its job schedulers as schedules",
    )
    .argument("<url>", "The Redis server of the queues: redis://user:password@host:6379/0")
    .option("--dry-run", "Read everything, and write nothing")
    .option("--queue <name>", "Only this queue")
    .option("--prefix <text>", "Prefix of the queues in Redis", "bull")
    .option("--time-zone <name>", "Time zone of the workers, for patterns without tz")
    .addHelpText("after", serverHelp)
    .action(async (url: string, given: BullmqGiven) => {
      const { importBullmq } = await import("./transfer/import-bullmq.ts");
      const { runTransfer } = await import("./transfer/run-transfer.ts");
      const scope = { data: "events", name: "global" } as const;
      process.exitCode = await runTransfer({ what: "events", given, scope }, (tally) => {
        return importBullmq(url, given, tally);
      });
    });
}
