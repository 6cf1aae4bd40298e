/**
 * Implements the library's open(), which first merges all shards into one. The library's transact()
 * is synchronous, so it cannot wait for other shards.
 */
import { RealDisk } from "../ports/real-disk.ts";
import type { Engine } from "../engine/engine.ts";
import { open } from "../engine/open/open.ts";
import type { ShardOpenOptions } from "../engine/open/open.ts";
import { reportLongSteps } from "../engine/open/report-long-steps.ts";

/**
 * Opens a database, and first consolidates its shards if it has several. CLI commands that only
 * inspect a directory do not use this.
 */
export async function openEmbedded(path: string, options: ShardOpenOptions = {}): Promise<Engine> {
  const { backupUrl } = options;
  if (backupUrl === undefined) return openAsOneShard(path, options);
  const { openBackedUp } = await import("../engine/open/open-backed-up.ts");
  return openBackedUp(path, { ...options, backupUrl }, (all) => openAsOneShard(path, all));
}

async function openAsOneShard(path: string, options: ShardOpenOptions): Promise<Engine> {
  const isDirectory = path !== ":memory:" && path !== "";
  // Errors are ignored here, because open() reports any problem with the directory.
  if (isDirectory && (await new RealDisk().exists(`${path}/shards`).catch(() => false))) {
    const { consolidateShards } = await import("./consolidate-shards.ts");
    await consolidateShards(path, options);
  }
  const engine = await open(path, { ...options, ignoresQuotas: true });
  if (options.info) engine.stopReports = reportLongSteps(engine.shardParts.clock, options.info);
  return engine;
}
