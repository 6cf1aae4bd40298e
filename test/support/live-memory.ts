/** Measures the memory that is still reachable, for tests and benchmarks of memory leaks. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

let collect: (() => void) | undefined;

/** Collects all garbage, and returns the bytes of the remaining objects and buffers. */
export async function liveMemory(): Promise<{ readonly heap: number; readonly buffers: number }> {
  if (collect === undefined) {
    setFlagsFromString("--expose-gc");
    collect = runInNewContext("gc") as () => void;
    setFlagsFromString("--no-expose-gc");
  }
  // A weak reference keeps its target until the turn ends. Buffers are freed in the background, and
  // the second collection waits for that.
  for (let round = 0; round < 2; round++) {
    await nextTurn();
    collect();
  }
  const { heapUsed, external } = process.memoryUsage();
  return { heap: heapUsed, buffers: external };
}
