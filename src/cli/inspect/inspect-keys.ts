/**
 * Finds inconsistent rows of the keys model in a stopped database (see models/keys/check-keys.ts).
 * Later log records are replayed over the base tree in memory, so nothing on disk changes.
 */
import { partlyMigratedKeyPrefix } from "../../engine/layout/rows.ts";
import type { LogRecord } from "../../log/log.ts";
import { decodeMutations } from "../../log/mutation-codec.ts";
import { verifySegments } from "../../log/segments/verify-segments.ts";
import { findKeyIntegrityFaults } from "../../models/keys/check-keys.ts";
import { keysModelPrefix } from "../../models/keys/rows.ts";
import type { Disk } from "../../ports/disk.ts";
import { stagedElementPrefixes } from "../../sharding/moves/incoming-elements.ts";
import type { BaseTree } from "../../store/base-tree.ts";
import { Store } from "../../store/store.ts";

/** The maximum number of faults to report. */
const FAULTS_MAX = 100;

/** Returns up to FAULTS_MAX faults. The log in `directory` must be intact. */
export async function findKeyspaceFaults(
  disk: Disk,
  { directory, base }: { readonly directory: string; readonly base: BaseTree },
): Promise<string[]> {
  const store = new Store(base);
  const onRecord = (_file: string, { index, body }: LogRecord): void => {
    if (index <= base.appliedIndex) return;
    // Copy the record's body, which is only valid during this call, because the rows keep views of
    // it.
    decodeMutations(Buffer.from(body), {
      put: (key, value) => {
        if (key.startsWith(keysModelPrefix) || key.startsWith(partlyMigratedKeyPrefix))
          store.put(key, value);
      },
      delete: (key) => store.delete(key),
      deleteRange: (start, end) => store.deleteRange(start, end),
    });
  };
  for await (const _ of verifySegments(disk, directory, { onRecord }));
  const faults: string[] = [];
  for (const { problem } of findKeyIntegrityFaults(store.tip, stagedElementPrefixes(store.tip))) {
    if (faults.push(problem) >= FAULTS_MAX) break;
  }
  return faults;
}
