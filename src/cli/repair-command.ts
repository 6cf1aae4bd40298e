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

/** Without `acceptLoss`, repairs that lose data are only reported. */
export async function repairDirectory(dataDir: string, acceptLoss: boolean): Promise<RepairReport> {
  const [{ repairData }, node, { openFileTree }, verify, rebuild, ports] = await Promise.all([
    import("./repair/repair-data.ts"),
    import("./repair/repair-node.ts"),
    import("../engine/open/open-file-tree.ts"),
    import("../store/lmdb/verify-lmdb-tree.ts"),
    import("../store/lmdb/rebuild-lmdb-tree.ts"),
    Promise.all([
      import("../ports/real-disk.ts"),
      import("../ports/real-clock.ts"),
      import("../ports/real-random.ts"),
    ]),
  ]);
  const [{ RealDisk }, { RealClock }, { RealRandom }] = ports;
  const [disk, clock, random] = [new RealDisk(), new RealClock(), new RealRandom()];
  const warn = (message: string): void => void process.stderr.write(`cronosdb: ${message}\n`);
  const openStore = (directory: string) => openFileTree(disk, directory, { warn });
  const store = { verifyStore: verify.verifyLmdbTree, rebuildStore: rebuild.rebuildLmdbTree };
  const parts = { disk, clock, random, openStore, ...store };
  const run = (await isShardedNode(disk, dataDir)) ? node.repairNode : repairData;
  return run(dataDir, parts, { acceptLoss });
}

async function repair(dataDir: string, acceptLoss: boolean): Promise<number> {
  try {
    const report = await repairDirectory(dataDir, acceptLoss);
    process.stdout.write(reportText(report, acceptLoss));
    return report.lost.length > 0 && !acceptLoss ? exitCodes.fault : exitCodes.ok;
  } catch (error) {
    return reportDataError(error, dataDir, `repair ${dataDir}`);
  }
}

function reportText({ repaired, lost }: RepairReport, acceptLoss: boolean): string {
  const lines = repaired.map((problem) => `REPAIRED ${problem}`);
  const verb = acceptLoss ? "LOST" : "WOULD BE LOST";
  lines.push(...lost.map((loss) => `${verb} ${loss}`));
  if (lost.length > 0 && !acceptLoss) {
    lines.push("Nothing was changed here. `cronosdb repair --yes` accepts the loss");
  }
  return `${lines.length === 0 ? "Nothing to repair" : lines.join("\n")}\n`;
}
