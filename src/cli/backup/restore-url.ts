/** Restores or verifies a continuous backup, and shows the progress. */
import { existsSync } from "node:fs";
import { CronosError } from "../../base/errors.ts";
import { ENTRY_FOLDER } from "../../engine/backup/continuous/archive-entry.ts";
import { restoreFromTarget } from "../../engine/backup/continuous/restore-target.ts";
import type { BackupSummary } from "../../engine/backup/read-backup.ts";
import { backupTargetOf } from "../../server/config/continuous-backup-config.ts";
import { readSettings } from "../../server/config/read-settings.ts";
import type { SettingSources } from "../../server/config/read-settings.ts";
import { formatMegabytes } from "./progress.ts";

/** A terminal's line is updated in place. A log gets a new line less often. */
const INTERVAL_MS = { terminal: 250, log: 5000 } as const;

interface UrlRestoreOptions {
  readonly to: string | undefined;
  readonly at: number | undefined;
  readonly sources: SettingSources;
}

/** Returns the argument if it names a continuous backup instead of files. */
export function continuousBackupOf(backups: readonly string[]): string | undefined {
  const url = backups.find((it) => /^\w{2,}:\/\//.test(it) || existsSync(`${it}/${ENTRY_FOLDER}`));
  if (url === undefined || backups.length === 1) return url;
  throw new CronosError(
    "INVALID_ARGUMENT",
    "A continuous backup is complete: name no other backup",
  );
}

export async function restoreFromUrl(
  url: string,
  { sources, ...options }: UrlRestoreOptions,
): Promise<BackupSummary> {
  const target = backupTargetOf(url, readSettings(sources).values);
  const { isTTY } = process.stderr;
  let shownAt = performance.now();
  const onProgress = (bytes: number, totalBytes: number): void => {
    if (performance.now() - shownAt < INTERVAL_MS[isTTY ? "terminal" : "log"]) return;
    shownAt = performance.now();
    const line = `${formatMegabytes(bytes)} of ${formatMegabytes(totalBytes)}`;
    process.stderr.write(isTTY ? `\r\u001b[K${line}` : `${line}\n`);
  };
  const summary = await restoreFromTarget(target, { ...options, onProgress }).finally(() => {
    if (isTTY) process.stderr.write("\r\u001b[K");
  });
  if (summary !== undefined) return summary;
  throw new CronosError("NOT_FOUND", "There is no backup: check the bucket and the prefix");
}
