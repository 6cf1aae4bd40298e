/** What a backup of the log behind another one needs. */
import { CronosError } from "../../base/errors.ts";
import type { LogPosition } from "../../log/segments/segment-format.ts";

/** The last record of another backup. */
export type BackupEnd = Pick<LogPosition, "index" | "chain">;

/** Throws INVALID_ARGUMENT unless the log has the record with which the other backup ends. */
export function checkContinued(inLog: BackupEnd, since: BackupEnd): void {
  if (inLog.index === since.index && inLog.chain === since.chain) return;
  const state = "The backup before is of another database, or of another state of it";
  throw new CronosError("INVALID_ARGUMENT", `${state}: make a full backup`);
}

export function logTooShort(first: number, { index }: BackupEnd): CronosError {
  const state = `it begins with record ${first}, and the backup before ends with ${index}`;
  const way = "Make a full backup, and let the server keep more with --log-keep";
  return new CronosError("OUT_OF_RANGE", `The log has not enough: ${state}. ${way}`);
}
