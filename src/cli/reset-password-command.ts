/**
 * `cronosdb reset-password`: restores access for an operator who can write to the data directory.
 */
import { fstatSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { Command } from "commander";
import { exitCodes } from "../server/exit-codes.ts";
import { reportDataError } from "./data-error.ts";

const help = `
Reads the new password from standard input if that is a pipe or file; otherwise generates one and
writes it to standard output. Also enables the user. The user "default" gets all permissions back;
other users keep their rules. CRONOS_REQUIREPASS, if set, overrides the password of "default".
Exit status: 0 done, 2 no such database or user, 3 the database is in use by a server.`;

export function resetPasswordCommand(): Command {
  return new Command("reset-password")
    .description("Set a user's password in the database of a stopped server")
    .argument("<data-dir>", "The server's --data-dir")
    .option("--user <name>", "User whose password is reset", "default")
    .addHelpText("after", help)
    .exitOverride()
    .action(async (dataDir: string, { user }: { readonly user: string }) => {
      process.exitCode = await resetPassword(dataDir, user);
    });
}

async function resetPassword(dataDir: string, user: string): Promise<number> {
  const { resetUserPassword } = await import("./reset-password/reset-password.ts");
  const warn = (message: string): void => void process.stderr.write(`cronosdb: ${message}\n`);
  try {
    const given = await pipedLine();
    const password = await resetUserPassword(dataDir, { user, password: given, warn });
    if (given === undefined) process.stdout.write(`${password}\n`);
    process.stderr.write(`User ${user} is enabled and has the new password\n`);
    return exitCodes.ok;
  } catch (error) {
    return reportDataError(error, dataDir, "reset the password");
  }
}

/**
 * Returns the first line of standard input as a binary string, or undefined if the input is empty
 * or not a pipe or file.
 */
async function pipedLine(): Promise<string | undefined> {
  if (!isPiped()) return undefined;
  process.stderr.write("Reading the new password from standard input\n");
  const [line = ""] = (await buffer(process.stdin)).toString("latin1").split(/\r?\n/, 1);
  return line === "" ? undefined : line;
}

function isPiped(): boolean {
  try {
    const input = fstatSync(0);
    return input.isFIFO() || input.isFile() || input.isSocket();
  } catch {
    // Standard input is closed.
    return false;
  }
}
