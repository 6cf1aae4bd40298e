/**
 * Makes the brokers of a simulated cluster lose data, and recovers as described under "The log is
 * lost" in docs/operations/cluster.md. Unlike a real node, a simulated node ignores its stream's
 * creation time, so only the comparison of histories keeps it from joining a recreated stream.
 */
import assert from "node:assert/strict";
import { must } from "../../src/base/assert.ts";
import { epoch, logIndex } from "../../src/base/ids.ts";
import { roleHasNoServableData } from "../../src/cluster/cluster-view.ts";
import { moveLogToCluster } from "../../src/cluster/move-log.ts";
import { createEmptyLogAfter } from "../../src/log/segments/begin-log.ts";
import { openSegmentLog } from "../../src/log/segments/segment-log.ts";
import { SimulatedDisk } from "../../src/ports/simulated-disk.ts";
import { openMemoryTree } from "../../src/store/memory/memory-tree.ts";
import type { SimulatedStream } from "../support/simulated-stream.ts";
import { healthyNetworkFaults } from "./cluster-world.ts";
import type { ClusterWorld, Machine } from "./cluster-world.ts";
import { LogVersions } from "./log-versions.ts";
import type { LogVersion } from "./log-versions.ts";

/** The operator rebuilds the cluster after no node has had usable rows for this long. */
const OPERATOR_MS = 3_000;

export class BrokerLosses {
  readonly versions = new LogVersions();
  readonly counts = { forks: 0, lostLogs: 0, rebuilds: 0 };
  /** The monotonic time of the latest loss, in milliseconds. */
  lastAt = 0;
  readonly #world: ClusterWorld;
  readonly #onLoss: (keptIndex: number) => void;
  #trimmedIndexMax = 0;
  #stuckSince: number | undefined;

  /** `onLoss` gets the newest record that the histories before and after a loss have in common. */
  constructor(world: ClusterWorld, onLoss: (keptIndex: number) => void) {
    this.#world = world;
    this.#onLoss = onLoss;
    world.log.onStored = (message) => this.versions.add(message);
  }

  /** The newest record that any history has trimmed. */
  get trimmedIndexMax(): number {
    const trimmed = this.versions.indexAt(this.#world.log.firstSequence - 1);
    return Math.max(this.#trimmedIndexMax, trimmed);
  }

  /** Simulates a power loss that drops the tail of the log, and sometimes of the lease stream. */
  fork(): void {
    const { log, leases, random } = this.#world;
    // Keep the oldest message, because the last trim happened before the lost writes.
    const someEnd = ({ firstSequence, lastSequence }: SimulatedStream): number => {
      return Math.min(lastSequence, firstSequence + random.below(lastSequence - firstSequence + 1));
    };
    this.counts.forks++;
    if (random.below(2) === 0) leases.loseAfter(someEnd(leases));
    const end = someEnd(log);
    this.#lose(end, () => this.versions.loseAfter(end));
  }

  /** Recreates the log and lease streams empty. */
  loseLog(): void {
    this.counts.lostLogs++;
    this.#world.leases.loseAfter(0);
    this.#lose(0, () => this.versions.loseAfter(0));
  }

  /** Rebuilds the cluster if no node can lead. Call it after each step in which all nodes run. */
  async rebuildIfStuck(): Promise<void> {
    const { machines, time, lossCount } = this.#world;
    const isStuck =
      lossCount > 0 && machines.every(({ node }) => node && roleHasNoServableData(node.role));
    this.#stuckSince = isStuck ? (this.#stuckSince ?? time.monotonic()) : undefined;
    if (this.#stuckSince === undefined || time.monotonic() < this.#stuckSince + OPERATOR_MS) return;
    this.#stuckSince = undefined;
    await this.#rebuild();
  }

  async #rebuild(): Promise<void> {
    const { machines, leases } = this.#world;
    this.counts.rebuilds++;
    for (const machine of machines) await machine.stop();
    const whole: Machine[] = [];
    for (const machine of machines) {
      if ((await machine.disk.place.read()) === undefined) whole.push(machine);
    }
    const [source] = whole.sort((a, b) => b.disk.rows.appliedIndex - a.disk.rows.appliedIndex);
    assert.ok(source !== undefined, "no node has rows from which the cluster can be rebuilt");
    const newest = await source.disk.history.read();
    const isNeeded = newest !== undefined && !this.versions.isCurrent(newest);
    assert.ok(isNeeded, `no node leads, although the log has all records of ${source.name}`);
    const base = openMemoryTree(source.disk.rows);
    const version = this.versions.find(base.appliedIndex, base);
    assert.ok(version !== undefined, `the disk of ${source.name} has rows that no history has`);
    leases.loseAfter(0);
    this.#lose(0, () => this.versions.beginAfter(version));
    const mark = must(await this.#world.until(this.#moveLog(source, version)));
    await base.write([], mark.index);
    await source.disk.history.write(mark);
    // Give the disk a new identity, so that the checker forgets its losses in the old cluster.
    source.disk = { ...source.disk };
    await source.start();
    for (const machine of machines.filter((each) => each !== source)) {
      machine.loseDisk();
      await machine.start();
    }
  }

  /**
   * Like `cluster rebuild`, starts an empty log after the node's rows and moves it to the stream.
   */
  async #moveLog({ name: node }: Machine, { index }: LogVersion) {
    const { time: clock, random, log, leases } = this.#world;
    const disk = new SimulatedDisk(random);
    const before = { index, chain: 0, time: clock.now(), epoch: epoch(0) };
    await createEmptyLogAfter(disk, { directory: "/records", before, random });
    const own = await openSegmentLog("/records", { disk, clock, random });
    const options = { clock, random, faults: healthyNetworkFaults };
    const streams = { stream: log.connect(options), leases: leases.connect(options) };
    await moveLogToCluster({ ...streams, own, node, clock, random });
    const mark = { index: own.head, crc: await own.crcBefore(logIndex(own.head + 1)) };
    await own.close();
    return mark;
  }

  #lose(end: number, moveVersions: () => void): void {
    const world = this.#world;
    this.#trimmedIndexMax = this.trimmedIndexMax;
    let kept = this.versions.head;
    world.log.loseAfter(end);
    moveVersions();
    while (!this.versions.isCurrent(kept)) kept = must(kept.parent);
    world.lossCount++;
    this.lastAt = world.time.monotonic();
    this.#onLoss(kept.index);
  }
}
