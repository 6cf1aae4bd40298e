/**
 * Checks the guarantees that remain when the brokers lose records:
 *
 * - A node serves the state after some record of a single history, never a mixture.
 * - That history is the stream's current one. Only a follower that was running before a loss, or a
 *   leader that took over before it, may serve lost records, and only until it can detect the loss.
 * - A node with lost records on disk sets its rows aside before it serves again, unless the log was
 *   trimmed too far for a comparison.
 * - No writer appends a record that does not continue the log.
 */
import assert from "node:assert/strict";
import type { BrokerLosses } from "./broker-losses.ts";
import type { ClusterWorld, Machine } from "./cluster-world.ts";
import type { LogVersion } from "./log-versions.ts";

/** The time allowed to detect a loss. A leader waits 20 s for a lagging broker, a follower 10 s. */
const NOTICE_MS_MAX = 25_000;
/** The interval between checks of a node whose role is unchanged. Hashing all rows is slow. */
const SAMPLE_MS = 1_000;

interface Served {
  /** The object that serves the rows: the engine on a leader, or the node on a follower. */
  readonly by: object;
  readonly version: LogVersion;
  /** The monotonic time of the last check, in milliseconds. */
  readonly checkedAt: number;
  /** The time since which the node has served lost records although it could detect the loss. */
  readonly lostSince: number | undefined;
}

/** A disk with lost records, and the number of times its machine had set rows aside until then. */
interface LostOnDisk {
  readonly disk: object;
  readonly mark: Pick<LogVersion, "index" | "crc">;
  readonly asideCount: number;
}

export class HistoryChecker {
  readonly #world: ClusterWorld;
  readonly #losses: BrokerLosses;
  readonly #served = new Map<Machine, Served>();
  readonly #lostOnDisk = new Map<Machine, LostOnDisk>();

  constructor(world: ClusterWorld, losses: BrokerLosses) {
    this.#world = world;
    this.#losses = losses;
  }

  /** Whether all nodes serve the history of the stream. */
  get isSettled(): boolean {
    return this.#world.machines.every((machine) => {
      const served = this.#served.get(machine);
      return served !== undefined && this.#losses.versions.isCurrent(served.version);
    });
  }

  /** Checks all nodes after a step. During a failure, nodes are not required to detect a loss. */
  async check({ hasFailure }: { readonly hasFailure: boolean }): Promise<void> {
    assert.deepEqual(this.#losses.versions.strays, [], "the log has records of another history");
    for (const machine of this.#world.machines) {
      await this.#noteDisk(machine);
      const served = this.#look(machine, hasFailure);
      if (served === undefined) this.#served.delete(machine);
      else this.#served.set(machine, served);
    }
  }

  #look(machine: Machine, hasFailure: boolean): Served | undefined {
    const { node, engine, name } = machine;
    if (node === undefined || machine.clock.isPaused) return undefined;
    const leading = node.isServingLeader ? engine : undefined;
    const snapshot = node.snapshot();
    try {
      const rows = leading?.durableRows ?? (snapshot && { index: node.index, view: snapshot });
      if (rows === undefined) return undefined;
      const by = leading ?? node;
      const now = this.#world.time.monotonic();
      const before = this.#served.get(machine);
      if (before?.by === by && now < before.checkedAt + SAMPLE_MS) return before;
      const version = this.#losses.versions.find(rows.index, rows.view);
      assert.ok(version !== undefined, `${name} serves rows at ${rows.index} that no history has`);
      if (this.#losses.versions.isCurrent(version)) {
        this.#checkSetAside(machine, version);
        return { by, version, checkedAt: now, lostSince: undefined };
      }
      const problem = `${name} ${leading ? "leads with" : "serves"} lost record ${rows.index}`;
      const knownLosses = leading ? machine.lossesAtTakeover : machine.lossesAtStart;
      assert.ok(knownLosses < this.#world.lossCount, `${problem}, and began after the loss`);
      const lostSince = hasFailure ? now : Math.max(before?.lostSince ?? now, this.#losses.lastAt);
      assert.ok(now - lostSince <= NOTICE_MS_MAX, `${problem} for ${now - lostSince} ms`);
      return { by, version, checkedAt: now, lostSince };
    } finally {
      snapshot?.release();
    }
  }

  async #noteDisk(machine: Machine): Promise<void> {
    const { disk, setAside } = machine;
    if (this.#lostOnDisk.get(machine)?.disk === disk) return;
    this.#lostOnDisk.delete(machine);
    const mark = await disk.history.read();
    if (mark === undefined || this.#losses.versions.isCurrent(mark)) return;
    // An unfinished copy is not worth keeping.
    if ((await disk.place.read()) !== undefined) return;
    // The node may have set these rows aside already, since the last step.
    const asideCount = setAside.length - (machine.markSetAside === mark ? 1 : 0);
    this.#lostOnDisk.set(machine, { disk, mark, asideCount });
  }

  #checkSetAside(machine: Machine, served: LogVersion): void {
    const lost = this.#lostOnDisk.get(machine);
    this.#lostOnDisk.delete(machine);
    // A writer may have sent the lost record again, or a rebuild has brought it back.
    if (lost === undefined || this.#losses.versions.isCurrent(lost.mark)) return;
    if (machine.setAside.length > lost.asideCount) return;
    const { index } = lost.mark;
    assert.ok(
      this.#losses.trimmedIndexMax > index,
      `${machine.name} serves record ${served.index}, and has not kept its lost record ${index}`,
    );
  }
}
