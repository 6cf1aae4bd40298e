/** `cronosdb repair`: repairs the faults that `cronosdb inspect` finds. */
import { Command } from "commander";
import { isShardedNode } from "../engine/layout/directories.ts";
import { exitCodes } from "../server/exit-codes.ts";
import { reportDataError } from "./data-error.ts";
import type { RepairReport } from "./repair/repair-data.ts";

const help = `
Repairs that lose data are only listed unless you pass --yes. Copy the directory first.
Exit status: 0 no damage remains, 1 data would be lost or the damage cannot be repaired.`;

export function repairCommand(): Command {
  return new Command("repair")
    .description("Repair the damage that `inspect` finds, in place")
    .argument("<data-dir>", "The server's --data-dir")
    .option("--yes", "Accept the loss of data that cannot be repaired")
    .addHelpText("after", help)
    .exitOverride()
    .action(async (dataDir: string, { yes }: { readonly yes?: boolean }) => {
      process.exitCode = await repair(dataDir, yes === true);
    });
}

/** Repairs a data directory. Without `acceptLoss`, repairs that lose data are only reported. */
export async function repairDirectory(dataDir: string, acceptLoss: boolean): Promise<RepairReport> {
  const [{ repairDatabaseFiles: repairData }, node, { createRepairDependencies }] =
    await Promise.all([
      import("./repair/repair-data.ts"),
      import("./repair/repair-node.ts"),
      import("./repair/repair-dependencies.ts"),
    ]);
  const parts = createRepairDependencies();
  const run = (await isShardedNode(parts.disk, dataDir)) ? node.repairNodeAsStandalone : repairData;
  const report = await run(dataDir, parts, { acceptLoss });
  if (!acceptLoss && report.lost.length > 0) return report;
  const { reserveIdsOfOtherShards } = await import("./repair/reserve-shard-ids.ts");
  return { ...report, lost: [...report.lost, ...(await reserveIdsOfOtherShards(dataDir, parts))] };
}

async function repair(dataDir: string, acceptLoss: boolean): Promise<number> {
  try {
    const report = await repairDirectory(dataDir, acceptLoss);
    // Print the report now, because a damaged shard can make the repair of duplicate ids fail.
    let lines = print(report, acceptLoss);
    if (report.lost.length > 0 && !acceptLoss) return exitCodes.fault;
    const { repairDuplicateIds } = await import("./repair/repair-duplicate-ids.ts");
    const { createRepairDependencies } = await import("./repair/repair-dependencies.ts");
    const repaired = await repairDuplicateIds(dataDir, createRepairDependencies());
    lines += print({ repaired, lost: [] }, acceptLoss);
    if (lines === 0) process.stdout.write("Nothing to repair\n");
    return exitCodes.ok;
  } catch (error) {
    return reportDataError(error, dataDir, `repair ${dataDir}`);
  }
}

/** Prints the report and returns the number of lines printed. */
function print({ repaired, lost }: RepairReport, acceptLoss: boolean): number {
  const lines = repaired.map((problem) => `REPAIRED ${problem}`);
  const verb = acceptLoss ? "LOST" : "WOULD BE LOST";
  lines.push(...lost.map((loss) => `${verb} ${loss}`));
  if (lost.length > 0 && !acceptLoss) {
    lines.push("Nothing was removed yet. `cronosdb repair --yes` accepts the loss");
  }
  for (const line of lines) process.stdout.write(`${line}\n`);
  return lines.length;
}
