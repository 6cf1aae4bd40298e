/** What a repair depends on, and the implementations for the real file system. */
import { openOnDiskBaseTree } from "../../engine/open/open-file-tree.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Disk } from "../../ports/disk.ts";
import type { Random } from "../../ports/random.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { RealRandom } from "../../ports/real-random.ts";
import type { BaseTree } from "../../store/base-tree.ts";
import { FlushJournal } from "../../store/flush-journal.ts";
import { rebuildLmdbTree } from "../../store/lmdb/rebuild-lmdb-tree.ts";
import { verifyLmdbTree } from "../../store/lmdb/verify-lmdb-tree.ts";
import type { LmdbVerificationReport } from "../../store/lmdb/verify-lmdb-tree.ts";

export interface RepairDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly verifyStore: (directory: string) => Promise<LmdbVerificationReport>;
  readonly rebuildStore: (directory: string) => Promise<void>;
  readonly openStore: (directory: string) => Promise<BaseTree>;
}

export function createRepairDependencies(): RepairDependencies {
  const disk = new RealDisk();
  const warn = (message: string): void => void process.stderr.write(`cronosdb: ${message}\n`);
  return {
    disk,
    clock: new RealClock(),
    random: new RealRandom(),
    openStore: async (directory) => {
      const base = await openOnDiskBaseTree(disk, directory, { warn });
      try {
        await new FlushJournal(disk, directory).complete(base);
        return base;
      } catch (error) {
        await base.close();
        throw error;
      }
    },
    verifyStore: verifyLmdbTree,
    rebuildStore: rebuildLmdbTree,
  };
}
