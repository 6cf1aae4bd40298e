/** open() of the library: one process with a synchronous transact(), so it needs one shard. */
import { RealDisk } from "../ports/real-disk.ts";
import type { Engine } from "../engine/engine.ts";
import { open } from "../engine/open/open.ts";
import type { OpenOptions } from "../engine/open/open.ts";

/** Unlike the commands, which only look at a directory, it makes one shard of several. */
export async function openEmbedded(path: string, options: OpenOptions = {}): Promise<Engine> {
  const isDirectory = path !== ":memory:" && path !== "";
  // What is wrong with the directory is told by who opens it.
  if (isDirectory && (await new RealDisk().exists(`${path}/shards`).catch(() => false))) {
    const { gatherShards } = await import("./gather-shards.ts");
    await gatherShards(path, options);
  }
  return open(path, { ...options, ignoresQuotas: true });
}
