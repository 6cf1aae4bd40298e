/** `cronosdb backup`: copies a database, also while it is written to. */
import { Command } from "commander";
import { exitCodes } from "../server/exit-codes.ts";
import type { FileBackup } from "./backup/make-backup.ts";
import { dataError, dataExitCode } from "./data-error.ts";
import { shownTarget } from "./http-target.ts";
import { tuneForBulk } from "./tune-for-bulk.ts";

const help = `
The copy is one file if <to> ends with .backup or is - (standard output), and if it
comes from a server. \`cronosdb restore\` reads it. Otherwise it is a new directory:
start a server on it, or on a copy of it.

A server is named by its HTTP interface, with a user that has +@admin if there are
users: http://user:password@host:8080`;

export function backupCommand(): Command {
  return new Command("backup")
    .description("Copy a database into one file or a new directory; a server may have it open")
    .argument("<from>", "The server's --data-dir, or the address of its HTTP interface")
    .argument("<to>", "A new file, -, or an empty directory; created if it is missing")
    .option("--since <backup>", "Only what came after this backup; for restore, name both")
    .addHelpText("after", help)
    .exitOverride()
    .action(async (from: string, to: string, { since }: { readonly since?: string }) => {
      tuneForBulk();
      process.exitCode = await backup({ from, to, since });
    });
}

async function backup({ from, to, since }: FileBackup): Promise<number> {
  const [{ isFile }, { makeBackup, makeCopy }, { megabytes }] = await Promise.all([
    import("./backup/backup-kind.ts"),
    import("./backup/make-backup.ts"),
    import("./backup/progress.ts"),
  ]);
  const source = shownTarget(from);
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
    const fault = await dataError(error, from);
    process.stderr.write(`cronosdb: Cannot back up ${source}: ${fault.message}\n`);
    return dataExitCode(fault);
  }
}
