/** A query memory budget that spills early, to fake spill files that are kept in memory. */
import type { SharedMemoryBudget, SpillFile } from "../../src/mql/query-context.ts";

export function tinyMemory(afterBytes: number) {
  const counts = { held: 0, mostHeld: 0, open: 0, opened: 0 };
  const open = (): SpillFile => {
    const blocks: Buffer[] = [];
    counts.open++;
    counts.opened++;
    return {
      append: (block) => blocks.push(Buffer.from(block)) - 1,
      read: (position) => blocks[position] as Buffer,
      close: () => void counts.open--,
    };
  };
  const memory: SharedMemoryBudget = {
    spilling: { afterBytes, isMemoryScarce: () => false, open },
    hold: (bytes) => void (counts.mostHeld = Math.max(counts.mostHeld, (counts.held += bytes))),
    release: (bytes) => void (counts.held -= bytes),
  };
  return { memory, counts };
}
