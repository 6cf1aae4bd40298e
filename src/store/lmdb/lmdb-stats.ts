/** Reads LMDB's statistics. lmdb-js has no types for them, so each field is checked at run time. */
import { assert } from "../../base/assert.ts";
import type { BaseTreeStats } from "../base-tree.ts";
import type { LmdbEnvironment } from "./lmdb-environment.ts";
import type { MemoryMapUsage } from "./map-size.ts";

export function readLmdbTreeStats({ rows }: LmdbEnvironment): BaseTreeStats {
  const stats: object = rows.getStats();
  const pageSize = numberOf(stats, "pageSize");
  const pagesUsed = pagesOf(stats);
  // The file never shrinks, so it contains all pages up to the last one ever used, including free
  // pages.
  const pages = numberOf(stats, "lastPageNumber") + 1;
  return {
    bytesOnDisk: pages * pageSize,
    bytesUsed: pagesUsed * pageSize,
    bytesReusable: (pages - pagesUsed) * pageSize,
    rows: numberOf(stats, "entryCount"),
  };
}

export function readMemoryMapUsage({ rows }: LmdbEnvironment): MemoryMapUsage {
  const stats: object = rows.getStats();
  const usedBytes = (numberOf(stats, "lastPageNumber") + 1) * numberOf(stats, "pageSize");
  return { mapBytes: numberOf(stats, "mapSize"), usedBytes };
}

/**
 * Returns a running total of the bytes of pages that commits have replaced. Only differences
 * between two results are meaningful.
 */
export function replacedPageBytes({ rows }: LmdbEnvironment): number {
  const stats: object = rows.getStats();
  const free: unknown = Reflect.get(stats, "free");
  assert(typeof free === "object" && free !== null, "LMDB must tell about its free pages");
  // LMDB never updates a page in place, so every written page is either in use or was replaced.
  const pages = numberOf(stats, "pagesWritten") - pagesOf(stats) - pagesOf(free);
  return pages * numberOf(stats, "pageSize");
}

function pagesOf(stats: object): number {
  return (
    numberOf(stats, "treeBranchPageCount") +
    numberOf(stats, "treeLeafPageCount") +
    numberOf(stats, "overflowPages")
  );
}

function numberOf(stats: object, name: string): number {
  const value: unknown = Reflect.get(stats, name);
  assert(typeof value === "number", () => `LMDB must tell ${name}`);
  return value;
}
