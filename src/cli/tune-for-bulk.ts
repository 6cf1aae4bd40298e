/** Tunes V8's garbage collector for commands that stream gigabytes through a small heap. */
import { setFlagsFromString } from "node:v8";

/**
 * Disables incremental marking. Node allocates a buffer for each stream read, so V8 runs full
 * collections constantly. Running them incrementally takes a third of the command's CPU time away
 * from a server on the same machine. The resulting short pauses do not matter in a batch command.
 */
export function tuneGcForBulkTransfer(): void {
  setFlagsFromString("--no-incremental-marking");
}
