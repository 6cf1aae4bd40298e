/** Turns a stream of backup blocks into the bytes of a backup file. */
import { toCronosError } from "../../base/errors.ts";
import { TimeSliceCounter, nextStorageSlice } from "../../store/runs/slices.ts";
import { BlockEncoder, backupBlockBytes } from "./backup-blocks.ts";
import type { BackupBlock, BackupLayout } from "./backup-blocks.ts";

export interface FailureOptions {
  /** A reader in this process gets the error itself, because the final block has only its message. */
  readonly throwsErrors?: boolean | undefined;
}

/** Encodes the blocks. If reading them fails, the error is written as the final block. */
export async function* encodeBackup(
  blocks: AsyncIterable<BackupBlock>,
  of: BackupLayout = "one",
  { throwsErrors = false }: FailureOptions = {},
): AsyncGenerator<Uint8Array, void> {
  const encoder = new BlockEncoder();
  yield encoder.head(of);
  try {
    for await (const block of blocks) yield* encoder.encode(block);
  } catch (error) {
    if (throwsErrors) throw error;
    yield* encoder.encode({ kind: "failed", reason: toCronosError(error).message });
  }
}

/** Returns the bytes of a backup that failed before it could start. */
export function encodeFailedBackup(error: unknown): Uint8Array[] {
  const encoder = new BlockEncoder();
  const reason = toCronosError(error).message;
  return [encoder.head(), ...encoder.encode({ kind: "failed", reason })];
}

/** Regroups a byte stream into chunks of a fixed size, all of which reuse one buffer. */
export async function* fixedSizeChunks(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  const slices = new TimeSliceCounter();
  const piece = Buffer.allocUnsafeSlow(backupBlockBytes);
  let filled = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      const part = chunk.subarray(at, at + backupBlockBytes - filled);
      piece.set(part, filled);
      filled += part.length;
      at += part.length;
      if (filled < backupBlockBytes) continue;
      yield piece;
      filled = 0;
    }
    if (slices.isDone(chunk.length)) await nextStorageSlice();
  }
  if (filled > 0) yield piece.subarray(0, filled);
}
