/** Defines `cronosdb backup`, which copies a database even while it is being written to. */
import { Command } from "commander";
import { exitCodes } from "../server/exit-codes.ts";
import type { FileBackupOptions } from "./backup/make-backup.ts";
import { reportDataError } from "./data-error.ts";
import { urlWithoutCredentials } from "./http-target.ts";
import { tuneGcForBulkTransfer } from "./tune-for-bulk.ts";

const help = `
The backup is a single file if <to> ends with .backup or is - (standard output), or if
<from> is a server. Restore the file with \`cronosdb restore\`. Otherwise the backup is a
new data directory: start a server on it, or on a copy of it.

To back up a server, give its HTTP URL. If it requires authentication, include a user
with +@admin: http://user:password@host:8080`;

export function backupCommand(): Command {
  return new Command("backup")
    .description("Back up a database to a file or a new directory, even while it is in use")
    .argument("<from>", "The server's --data-dir, or its HTTP URL")
    .argument("<to>", "A new file, a new or empty directory, or - for standard output")
    .option("--since <backup>", "Incremental: only changes since this backup; restore needs both")
    .addHelpText("after", help)
    .exitOverride()
    .action(async (from: string, to: string, { since }: { readonly since?: string }) => {
      tuneGcForBulkTransfer();
      process.exitCode = await backup({ from, to, since });
    });
}

async function backup({ from, to, since }: FileBackupOptions): Promise<number> {
  const [
    { isSingleFileBackup: isFile },
    { backupToFile: makeBackup, backupToDirectory: makeCopy },
    { formatMegabytes: megabytes },
  ] = await Promise.all([
    import("./backup/backup-kind.ts"),
    import("./backup/make-backup.ts"),
    import("./backup/progress.ts"),
  ]);
  const source = urlWithoutCredentials(from);
  try {
    if (since !== undefined || (await isFile(from, to))) {
      const { bytes, last } = await makeBackup({ from, to, since });
      const what = `${megabytes(bytes)}, up to record ${last.index}`;
      if (to !== "-") process.stdout.write(`Copied ${source} to ${to}: ${what}\n`);
    } else {
      const last = await makeCopy(from, to);
      process.stdout.write(`Copied ${source} to ${to}, up to record ${last}\n`);
    }
    return exitCodes.ok;
  } catch (error) {
    return reportDataError(error, from, `back up ${source}`);
  }
}
