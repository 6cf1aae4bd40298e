/**
 * Loads run-transfer.ts only when an import or export runs, so that other commands start quickly.
 */
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

export const runImport: typeof import("./run-transfer.ts").runImport = async (...all) => {
  return (await import("./run-transfer.ts")).runImport(...all);
};

export async function runTransferLazily(
  what: string,
  task: (tally: TransferProgressTracker) => Promise<void>,
): Promise<void> {
  const { runTransfer } = await import("./run-transfer.ts");
  process.exitCode = await runTransfer({ what, given: {} }, task);
}
