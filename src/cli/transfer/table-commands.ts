/** The commands that import and export tables and lines of JSON. */
import { Command } from "commander";
import type { RowsGiven } from "./import-rows.ts";
import type { ExportGiven } from "./run-export.ts";
import { runImport, runTask } from "./run-lazily.ts";
import { choice, formatCommand, noFile, resumeHelp } from "./transfer-options.ts";
import { serverHelp, withServer } from "./transfer-options.ts";

export function importTableCommand(format: "csv" | "ndjson"): Command {
  const input = format === "csv" ? "Rows of a table" : "Lines of JSON";
  const command = withServer(new Command(format))
    .description(`${input} as documents of a bucket, or points of a measurement`)
    .argument("<file>", "File, also compressed with gzip; - is standard input")
    .option("--dry-run", "Read and check the input, and write nothing")
    .option("--resume", resumeHelp)
    .option("--bucket <name>", "Write documents into this bucket")
    .option("--namespace <name>", "Namespace of the bucket")
    .option("--id <column>", "Column that is the _id of the documents")
    .option("--series <database.measurement>", "Write points of this measurement")
    .option("--time <column>", "Column with the time of the points")
    .option("--types <name=type,…>", "text, integer, unsigned, float, decimal, boolean, date, tag")
    .option("--tz <zone>", "Time zone of times without one, such as Europe/Berlin; default: UTC")
    .option("--encoding <name>", "Encoding of the text; detected for UTF, guessed for Windows-1252")
    .addHelpText("after", serverHelp);
  if (format === "csv") {
    command
      .option("--delimiter <sign>", "What separates cells: one character, or tab")
      .option("--columns <name,…>", "Names of the columns, if there is no line with them")
      .option("--all-text", "Keep cells exactly as written, except in the columns of --types")
      .option("--missing <text,…>", "Cells that are left out, such as NA")
      .option("--plain", "Keep leading apostrophes and \\N, which an export uses as marks")
      .addOption(choice("--decimal <sign>", "Decimal mark", [".", ","]))
      .addOption(choice("--dates <order>", "Order in dates such as 1/2/2024", ["dmy", "mdy"]));
  }
  return command.action(async (file: string, given: RowsGiven) => {
    const { importRows } = await import("./import-rows.ts");
    const what = given.series === undefined ? "documents" : "points";
    const name = given.series?.split(".")[0] ?? given.namespace ?? "global";
    const about = { what, format, source: file, given, scope: { data: what, name } } as const;
    const task = { file, given };
    process.exitCode = await runImport(about, (tally) => importRows(format, task, tally));
  });
}

export function exportTableCommand(format: "csv" | "ndjson"): Command {
  const what = format === "csv" ? "a table" : "lines of JSON";
  const description = `Documents of a bucket, or the result of a query, as ${what}`;
  const command = formatCommand(format, description)
    .argument("[file]", `File; ${noFile}`, "-")
    .option("--bucket <name>", "Bucket of the documents")
    .option("--namespace <name>", "Namespace of the bucket")
    .option("--filter <json>", 'Only documents that match, such as {"age": {"$gt": 30}}')
    .option("--query <text>", "Statement of InfluxQL")
    .option("--db <name>", "Database of the query")
    .action(async (file: string, given: Omit<ExportGiven, "format">) => {
      const { runExport } = await import("./run-export.ts");
      const noun = "query" in given ? "rows" : "documents";
      await runTask(noun, (tally) => runExport(file, { ...given, format }, tally));
    });
  if (format === "ndjson") return command;
  return command
    .option("--bom", "Begin with a byte-order mark, which Excel needs to recognize UTF-8")
    .option("--plain", "Write bare values for other programs: no protection against spreadsheets");
}
