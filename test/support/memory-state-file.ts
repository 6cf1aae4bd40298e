/** A node's state file in memory. It outlives simulated processes as long as the object is kept. */
import type { StateFile } from "../../src/cluster/state-file.ts";

export function memoryStateFile<T>(): StateFile<T> {
  let state: T | undefined;
  return {
    read: async () => state,
    write: async (written) => void (state = written),
    remove: async () => void (state = undefined),
  };
}
