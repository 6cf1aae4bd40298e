/** Creates the dependencies that a repair needs to work on the real file system. */
import { openOnDiskBaseTree } from "../../engine/open/open-file-tree.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { rebuildLmdbTree } from "../../store/lmdb/rebuild-lmdb-tree.ts";
import { verifyLmdbTree } from "../../store/lmdb/verify-lmdb-tree.ts";
import type { RepairDependencies } from "./repair-data.ts";

export function createRepairDependencies(): RepairDependencies {
  const disk = new RealDisk();
  const warn = (message: string): void => void process.stderr.write(`cronosdb: ${message}\n`);
  return {
    disk,
    clock: new RealClock(),
    random: new RealRandom(),
    openStore: (directory) => openOnDiskBaseTree(disk, directory, { warn }),
    verifyStore: verifyLmdbTree,
    rebuildStore: rebuildLmdbTree,
  };
}
