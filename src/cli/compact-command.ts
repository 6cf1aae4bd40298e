/** Defines `cronosdb compact`, which gives unused space in a database's files back to the disk. */
import { Command } from "commander";
import { exitCodes } from "../server/exit-codes.ts";
import { reportDataError } from "./data-error.ts";
import { urlWithoutCredentials } from "./http-target.ts";

const help = `
A running server keeps serving meanwhile. Give its HTTP URL, with a user that has +@admin
if it requires authentication: http://user:password@host:8080. A data directory must not
be in use. The disk needs room for a second copy of the data that is not deleted.`;

export function compactCommand(): Command {
  return new Command("compact")
    .description("Shrink the files of a database after much data was deleted")
    .argument("<database>", "The server's HTTP URL, or the --data-dir of a stopped server")
    .addHelpText("after", help)
    .exitOverride()
    .action(async (database: string) => {
      const { compactDatabase } = await import("./compact-database.ts");
      const shown = urlWithoutCredentials(database);
      try {
        process.stdout.write(`Compacted ${shown}: ${await compactDatabase(database)}\n`);
        process.exitCode = exitCodes.ok;
      } catch (error) {
        process.exitCode = await reportDataError(error, database, `compact ${shown}`);
      }
    });
}
