/** Defines the subcommands that import and export CSV and NDJSON. */
import type { Command } from "commander";
import type { RowImportFlags } from "./import-rows.ts";
import type { ExportFlags } from "./run-export.ts";
import { runImport, runTransferLazily } from "./run-lazily.ts";
import {
  choiceOption,
  transferSubcommand,
  stdoutDefaultHelp,
  resumeHelp,
} from "./transfer-options.ts";

export function importTableCommand(format: "csv" | "ndjson"): Command {
  const input = format === "csv" ? "CSV rows" : "JSON Lines";
  const description = `${input} as documents of a bucket, or points of a measurement`;
  const command = transferSubcommand(format, description)
    .argument("<file>", "Input file, plain or gzip-compressed; - is standard input")
    .option("--dry-run", "Read and check the input without writing anything")
    .option("--resume", resumeHelp)
    .option("--bucket <name>", "Write documents into this bucket")
    .option("--namespace <name>", "Namespace of the bucket")
    .option("--id <column>", "Column to use as the _id of the documents")
    .option("--series <database.measurement>", "Write points of this measurement")
    .option("--time <column>", "Column with the time of the points")
    .option("--types <name=type,…>", "text, integer, unsigned, float, decimal, boolean, date, tag")
    .option("--tz <zone>", "Zone of times without an offset, such as Europe/Berlin; default: UTC")
    .option(
      "--encoding <name>",
      "Input encoding; by default UTF is detected, Windows-1252 guessed",
    );
  if (format === "csv") {
    command
      .option("--delimiter <sign>", "Field delimiter: one character, or tab")
      .option("--columns <name,…>", "Column names, for a file without a header row")
      .option("--all-text", "Keep cells exactly as written, except in the columns of --types")
      .option("--missing <text,…>", "Values to treat as missing, such as NA")
      .option("--plain", "Keep leading apostrophes and \\N, which exports use as escapes")
      .addOption(choiceOption("--decimal <sign>", "Decimal mark", [".", ","]))
      .addOption(
        choiceOption("--dates <order>", "Order in dates such as 1/2/2024", ["dmy", "mdy"]),
      );
  }
  return command.action(async (file: string, given: RowImportFlags) => {
    const { importRows } = await import("./import-rows.ts");
    const what = given.series === undefined ? "documents" : "points";
    const name = given.series?.split(".")[0] ?? given.namespace ?? "global";
    const about = { what, format, source: file, given, scope: { data: what, name } } as const;
    const task = { file, given };
    process.exitCode = await runImport(about, (tally) => importRows(format, task, tally));
  });
}

export function exportTableCommand(format: "csv" | "ndjson"): Command {
  const what = format === "csv" ? "CSV" : "JSON Lines";
  const description = `Documents of a bucket, or the result of a query, as ${what}`;
  const command = transferSubcommand(format, description)
    .argument("[file]", `File; ${stdoutDefaultHelp}`, "-")
    .option("--bucket <name>", "Bucket of the documents")
    .option("--namespace <name>", "Namespace of the bucket")
    .option("--filter <json>", 'Only documents that match, such as {"age": {"$gt": 30}}')
    .option("--query <text>", "InfluxQL query whose result is exported")
    .option("--db <name>", "Database of the query")
    .action(async (file: string, given: Omit<ExportFlags, "format">) => {
      const { runExport } = await import("./run-export.ts");
      const noun = "query" in given ? "rows" : "documents";
      await runTransferLazily(noun, (tally) => runExport(file, { ...given, format }, tally));
    });
  if (format === "ndjson") return command;
  return command
    .option("--bom", "Begin with a byte-order mark, which Excel needs to recognize UTF-8")
    .option("--plain", "Write raw values, without escaping spreadsheet formulas");
}
