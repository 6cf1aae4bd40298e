/** Describes the recovery of a database's log, in one line. */
import type { TornTail } from "../../log/segments/open-segments.ts";

export interface LogRecoverySummary {
  /** The index of the log's newest record. */
  readonly head: number;
  /** The index of the newest record that was already in the store. */
  readonly applied: number;
  readonly durationMs: number;
  /** The incomplete write that was truncated from the end of the log, if any. */
  readonly tornTail: TornTail | undefined;
}

export function formatRecoveryReport({
  head,
  applied,
  durationMs,
  tornTail,
}: LogRecoverySummary): string {
  const replayed = Math.max(0, head - applied);
  const text =
    `Log ends at record ${head}: ${replayed} records were not in the store yet and were ` +
    `replayed, in ${Math.round(durationMs)} ms`;
  if (tornTail === undefined) return text;
  const { bytesCut, file, offset } = tornTail;
  // The truncated write cannot have been acknowledged, or the log would have refused to open.
  return (
    `${text}. ${bytesCut} bytes after it were truncated, at offset ${offset} of ${file}: a write ` +
    "that was interrupted by a crash or power failure, and was never acknowledged"
  );
}
