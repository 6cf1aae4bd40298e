/**
 * Defines `cronosdb restore`, which creates a data directory from backup files or only verifies
 * them.
 */
import { Command, InvalidArgumentError } from "commander";
import { redactUrlSecrets } from "../base/redact-url.ts";
import { backupAccessSettings } from "../server/config/backup-settings.ts";
import type { SettingName } from "../server/config/declaration.ts";
import type { SettingSources } from "../server/config/read-settings.ts";
import { exitCodes } from "../server/exit-codes.ts";
import { parseRestoreTime } from "./backup/restore-time.ts";
import { reportDataError } from "./data-error.ts";
import { addSettingFlags } from "./setting-flags.ts";

interface RestoreFlags {
  readonly check?: boolean;
  readonly at?: number;
}

interface RestoreRequest {
  readonly to: string | undefined;
  readonly at: number | undefined;
  readonly sources: SettingSources;
}

const help = `
<data-dir> must be empty or missing. List the full backup first, then the incremental
backups (--since), oldest first. Use - for standard input. A continuous backup is given
by its URL: s3://bucket/prefix, or its directory. Every checksum is verified.
Afterwards, start a server on <data-dir>.`;

export function restoreCommand(): Command {
  const command = new Command("restore")
    .description("Restore backup files or a continuous backup into a new data directory")
    .usage("[options] <backup...> <data-dir>")
    .argument(
      "<backup...>",
      "Backup files or a URL, then the data directory (omit it with --check)",
    )
    .option("--at <time>", "Restore to this point in time: RFC 3339 or Unix time", timeOf)
    .option("--check", "Only verify the backups; write nothing")
    .addHelpText("after", help)
    .exitOverride();
  const sourcesOf = addSettingFlags(command, Object.keys(backupAccessSettings) as SettingName[]);
  return command.action(async (paths: readonly string[], flags: RestoreFlags) => {
    const { check = false, at, ...settings } = flags;
    const to = check ? undefined : paths.at(-1);
    const backups = check ? paths : paths.slice(0, -1);
    process.exitCode = await restore(backups, { to, at, sources: sourcesOf(settings) });
  });
}

function timeOf(text: string): number {
  const time = parseRestoreTime(text);
  if (time !== undefined) return time;
  throw new InvalidArgumentError("expected 2026-01-31T12:00:00Z, or Unix seconds or milliseconds");
}

async function restore(
  backups: readonly string[],
  { to, at, sources }: RestoreRequest,
): Promise<number> {
  if (backups.length === 0) {
    process.stderr.write("cronosdb: Argument <data-dir> is missing\n");
    return exitCodes.settings;
  }
  const [
    { verifyBackupFiles: checkFiles, restoreBackupFiles: restoreFiles },
    { continuousBackupOf, restoreFromUrl },
    { formatMegabytes: megabytes },
    { formatIsoTime: shownTime },
  ] = await Promise.all([
    import("./backup/restore-file.ts"),
    import("./backup/restore-url.ts"),
    import("./backup/progress.ts"),
    import("../engine/backup/restore-backup.ts"),
  ]);
  const names = backups.map(redactUrlSecrets).join(", ");
  try {
    const url = continuousBackupOf(backups);
    const fromFiles = () =>
      to === undefined ? checkFiles(backups, at) : restoreFiles(backups, { to, at });
    const done = url === undefined ? fromFiles() : restoreFromUrl(url, { to, at, sources });
    const { bytes, last, until } = await done;
    const what = `${megabytes(bytes)}, up to record ${last.index}, as of ${shownTime(until)}`;
    const did = to === undefined ? `Verified ${names}` : `Restored ${names} to ${to}`;
    process.stdout.write(`${did}: ${what}\n`);
    return exitCodes.ok;
  } catch (error) {
    const verb = to === undefined ? "verify" : "restore";
    return reportDataError(error, to ?? names, `${verb} ${names}`);
  }
}
