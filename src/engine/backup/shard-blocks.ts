/**
 * The blocks of a backup of several shards, while they are written to: all stores, then all logs up
 * to one moment.
 *
 * That is a state which a crash could have left. Whatever a shard writes because of another one is
 * written after the cause is in that one's log, and has no earlier time (cluster/link.ts). So a
 * transaction over several shards is in the backup as a whole, or the first start rolls it back.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { incompleteError } from "../../base/incomplete.ts";
import { META } from "../../cluster/slot-map.ts";
import { HeldSegments } from "../../log/segments/held-segments.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import { readLogEnd } from "../../log/segments/log-end.ts";
import { furtherShards, shardDirectory } from "../shards/directories.ts";
import type { BackupBlock } from "./backup-blocks.ts";
import { recordBlocks } from "./record-blocks.ts";
import type { BackupParts } from "./record-blocks.ts";
import { storeBlocks } from "./store-blocks.ts";

interface Held {
  readonly shard: number;
  readonly segments: HeldSegments;
  after: number;
  needed: number;
  target: number;
}

export async function* shardBlocks(
  { dataDir, further }: { readonly dataDir: string; readonly further: readonly number[] },
  parts: BackupParts,
): AsyncGenerator<BackupBlock, void> {
  const { disk, clock } = parts;
  const all: Held[] = [];
  try {
    // The backup ends with the end of the meta shard.
    for (const shard of [...further, META]) {
      const path = shardDirectory(dataDir, shard);
      const directory = await findLogDirectory(disk, path);
      if (directory === undefined) throw incompleteError(`Shard in ${path} has no log`, path);
      const segments = new HeldSegments({ ...parts, directory });
      all.push({ shard, segments, after: 0, needed: 0, target: 0 });
      await segments.follow();
      yield { kind: "shard", shard };
      const { min, max } = yield* storeBlocks(path, disk);
      Object.assign(must(all.at(-1)), { after: min, needed: max });
    }
    for (const each of all) {
      each.target = Math.max(each.needed, (await readLogEnd(disk, each.segments.directory)) ?? 0);
    }
    const time = await pastMoment(parts);
    if (String(await furtherShards(disk, dataDir)) !== String(further)) {
      throw new CronosError("CONFLICT", "Shards were added or removed meanwhile");
    }
    for (const { shard, segments, ...range } of all) {
      yield { kind: "shard", shard };
      const last = yield* recordBlocks(segments, clock, { ...range, untilTime: time });
      if (last.time > time) throw clockBehind(last.time - time);
      yield { kind: shard === META ? "end" : "shard end", last, time };
    }
  } finally {
    for (const { segments } of all) await segments.close();
  }
}

/** Now, once no record can get that time any more. */
async function pastMoment({ clock }: BackupParts): Promise<number> {
  const [time, alive] = [clock.now(), clock.keepAlive()];
  await new Promise<void>((resolve) => clock.at(time + 1, resolve));
  alive.cancel();
  return time;
}

function clockBehind(ms: number): CronosError {
  const state = `The clock is ${ms} ms behind the newest record`;
  return new CronosError("UNAVAILABLE", `${state}: the shards have no moment in common until then`);
}
