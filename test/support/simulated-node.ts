/**
 * A complete database with a simulated clock and a disk that can inject faults. The log and the run
 * files are on that disk, and all other rows are in an in-memory base tree that survives the
 * process. Call die() and then open() to recover from a kill or a power loss.
 */
import type { Engine } from "../../src/engine/engine.ts";
import { withSeriesRowsInRunFiles } from "../../src/engine/open/open-file-tree.ts";
import { openDirectory } from "../../src/engine/open/open.ts";
import type { EngineSettings } from "../../src/engine/common/settings.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { SimulatedDisk } from "../../src/ports/simulated-disk.ts";
import { MemoryTreeStorage, openMemoryTree } from "../../src/store/memory/memory-tree.ts";

/** How a process ended. */
export type CrashKind = "kill" | "power loss";

export class SimulatedNode {
  readonly random: SeededRandom;
  readonly storage = new MemoryTreeStorage();
  readonly warnings: string[] = [];
  clock: SimulatedClock;
  disk: SimulatedDisk;
  settings: Partial<EngineSettings>;

  constructor(seed: number, settings: Partial<EngineSettings> = {}) {
    this.random = new SeededRandom(seed);
    this.clock = new SimulatedClock();
    this.disk = new SimulatedDisk(this.random);
    this.settings = settings;
  }

  /** Opens the database. If it is already open, call die() first. */
  open(): Promise<Engine> {
    const { clock, disk, random, storage, settings } = this;
    const warn = (message: string) => this.warnings.push(message);
    const openBaseTree = (directory: string) => {
      return withSeriesRowsInRunFiles(openMemoryTree(storage), { disk, clock, directory, warn });
    };
    return openDirectory("data", { clock, disk, random, openBaseTree }, { settings, warn });
  }

  /** Ends the running process; its timers never fire again. The machine is down for `downMs`. */
  die(death: CrashKind, downMs = 0): void {
    this.disk = death === "kill" ? this.disk.kill() : this.disk.crash();
    // Reopening the tree invalidates the dead process's handle, as the disk does for its files.
    openMemoryTree(this.storage);
    this.storage.faults = {};
    this.clock = new SimulatedClock(this.clock.now() + downMs);
  }

  /** Whether the disk has lost power, as scheduled with its powerOffAfter(). */
  get isPoweredOff(): boolean {
    return this.disk.isStopped;
  }

  /** Completes all pending work that does not need time to pass. */
  settle(): Promise<void> {
    return this.clock.advance(0);
  }

  /** Returns the paths of the log files, oldest first. */
  async logFiles(): Promise<string[]> {
    const names = await this.disk.list("data/records");
    return names.filter((name) => name !== "end").map((name) => `data/records/${name}`);
  }
}
