/**
 * Defines `cronosdb inspect`, which summarizes a stopped database and verifies all its checksums.
 */
import { Command } from "commander";
import { isCronosError } from "../base/errors.ts";
import { exitCodes } from "../server/exit-codes.ts";
import { toDataDirectoryError } from "./data-error.ts";
import { listNonMetaShards, shardDirectory } from "../engine/layout/directories.ts";

export function inspectCommand(): Command {
  return new Command("inspect")
    .description("Check the data directory of a stopped server for damage")
    .argument("<data-dir>", "The server's --data-dir")
    .option("--json", "Write the report as JSON")
    .addHelpText("after", "\nChanges nothing. Exit status: 0 no damage, 1 damage found.")
    .exitOverride()
    .action(async (dataDir: string, { json }: { readonly json?: boolean }) => {
      process.exitCode = await inspect(dataDir, json === true);
    });
}

async function inspect(dataDir: string, isJson: boolean): Promise<number> {
  const [
    { inspectDataDirectory: inspectData },
    { formatReport, formatReportAsJson: reportJson },
    { RealDisk },
    lmdb,
    verify,
    { describeRowInView: nameRow },
  ] = await Promise.all([
    import("./inspect/inspect-data.ts"),
    import("./inspect/format-report.ts"),
    import("../ports/real-disk.ts"),
    import("../store/lmdb/lmdb-tree.ts"),
    import("../store/lmdb/verify-lmdb-tree.ts"),
    import("../engine/open/row-names.ts"),
  ]);
  const { verifyLmdbTree } = verify;
  const openRows = (directory: string) => lmdb.openLmdbTree(directory, { readOnly: true });
  try {
    const verifyStore = (directory: string) => verifyLmdbTree(directory, nameRow);
    const parts = { disk: new RealDisk(), verifyStore, openRows };
    const report = await inspectData(dataDir, parts);
    process.stdout.write(`${isJson ? reportJson(report) : formatReport(report)}\n`);
    for (const shard of await listNonMetaShards(parts.disk, dataDir)) {
      const other = shardDirectory(dataDir, shard);
      process.stderr.write(`cronosdb: Shard ${shard} was not inspected: inspect ${other}, too\n`);
    }
    return report.faults.length === 0 ? exitCodes.ok : exitCodes.fault;
  } catch (error) {
    const { message } = await toDataDirectoryError(error, dataDir);
    process.stderr.write(`cronosdb: Cannot inspect ${dataDir}: ${message}\n`);
    return isCronosError(error, "LOCKED") ? exitCodes.inUse : exitCodes.settings;
  }
}
