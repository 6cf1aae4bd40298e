/** A test shard whose log and base tree share a disk of limited size. */
import { MemoryLog } from "../../src/log/memory/memory-log.ts";
import type { ShardOptions } from "../../src/shard/shard-options.ts";
import { MemoryTreeStorage } from "../../src/store/memory/memory-tree.ts";
import { hasCode, openTestShard, nextTick } from "./test-shard.ts";
import type { TestShard } from "./test-shard.ts";

export const KiB = 1024;
export const isDiskFullError = hasCode("DISK_FULL");

export class TestDisk {
  totalBytes = 1024 * KiB;
  /** The disk space used by other programs. */
  otherBytes = 0;
  readonly log = new MemoryLog();
  readonly storage = new MemoryTreeStorage();
  readonly states: (string | undefined)[] = [];
  refused = 0;

  async freeBytes(): Promise<number> {
    const { bytes } = await this.log.stats();
    const base = this.storage.bytes + this.storage.pinnedBytes;
    return Math.max(0, this.totalBytes - this.otherBytes - bytes - base);
  }

  open(options: Partial<ShardOptions> = {}, clock?: TestShard["clock"]): Promise<TestShard> {
    const measure = async () => {
      return { freeBytes: await this.freeBytes(), totalBytes: this.totalBytes };
    };
    const settings: Partial<ShardOptions> = {
      memtableBytesMax: 128 * KiB,
      disk: { reserveBytes: 1024 * KiB, measure },
      onStateChange: (cause) => this.states.push(cause?.code),
      onRefused: () => this.refused++,
      ...options,
    };
    const { log, storage } = this;
    return openTestShard(settings, { log, storage, ...(clock && { clock }) });
  }
}

export function putSizedRow({ shard }: TestShard, key: string, size = 4 * KiB): Promise<void> {
  return shard.execute((tx) => void tx.reserve(key, size).fill("v"));
}

export async function advanceAndSettle({ clock }: TestShard, ms = 1000): Promise<void> {
  for (let passed = 0; passed < ms; passed += 250) {
    await clock.advance(250);
    for (let n = 0; n < 20; n++) await nextTick();
  }
}
