/**
 * Tracks whether a node's disk is full. Such a node should not be the leader, because it would
 * reject writes that other nodes could accept.
 */
import type { DiskSpaceProbe } from "../shard/disk-reserve.ts";
import type { BaseTree } from "../store/base-tree.ts";

/** The largest fraction of the disk that is reserved. It matches shard/disk-reserve.ts. */
const RESERVE_FRACTION = 1 / 8;

export class DiskFullMonitor {
  isFull = false;
  readonly #disk: DiskSpaceProbe | undefined;
  readonly #base: BaseTree;

  constructor(disk: DiskSpaceProbe | undefined, base: BaseTree) {
    this.#disk = disk;
    this.#base = base;
  }

  async check(): Promise<void> {
    if (this.#disk === undefined) return;
    const { freeBytes, totalBytes } = await this.#disk.measure();
    const reserveBytes = Math.min(this.#disk.reserveBytes, totalBytes * RESERVE_FRACTION);
    this.isFull = freeBytes + this.#base.stats().bytesReusable < reserveBytes;
  }
}
