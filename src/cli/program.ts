/**
 * Assembles the commands of `cronosdb`. Each command imports its implementation lazily to keep
 * startup fast.
 */
import { Command, CommanderError } from "commander";
import { exitCodes } from "../server/exit-codes.ts";
import { backupCommand } from "./backup-command.ts";
import { compactCommand } from "./compact-command.ts";
import { benchCommand } from "./bench-command.ts";
import { clusterCommand } from "./cluster-command.ts";
import { configureErrorOutput } from "./command-errors.ts";
import { completionCandidatesCommand, completionCommand } from "./completion-command.ts";
import { exportCommand } from "./export-command.ts";
import { healthCommand } from "./health-command.ts";
import { importCommand } from "./import-command.ts";
import { inspectCommand } from "./inspect-command.ts";
import type { LaunchOptions } from "./launch.ts";
import { repairCommand } from "./repair-command.ts";
import { resetPasswordCommand } from "./reset-password-command.ts";
import { restoreCommand } from "./restore-command.ts";
import { rulesCommand } from "./rules-command.ts";
import { serveCommand } from "./serve-command.ts";
import { shellCommand, builtinSubcommands } from "./shell-command.ts";
import type { CliProcessContext } from "./shell-command.ts";

/** Runs the command line; the exit status is set when it resolves. */
export async function runProgram(version: string, launch: LaunchOptions): Promise<void> {
  // Ignore EPIPE, which only means that a reader such as `head` has closed the pipe early.
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code === "EPIPE") return;
    process.stderr.write(`cronosdb: Cannot write to standard output: ${error.message}\n`);
    process.exit(exitCodes.fault);
  });
  const exit = (status: number): void => void (process.exitCode = status);
  const program = createProgram(version, { machine: process, exit }, launch);
  program.hook("preAction", (_program, command) => {
    if (command.name() !== "serve") launch.onStarted();
  });
  const args = process.argv.slice(2);
  try {
    await program.parseAsync(args.length === 0 ? ["serve"] : args, { from: "user" });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    // Only set the exit status, because Commander has printed its message. It also throws for
    // --help and --version, with exit code 0.
    process.exitCode = error.exitCode === 0 ? exitCodes.ok : exitCodes.settings;
  }
}

export function createProgram(
  version: string,
  host: CliProcessContext,
  launch?: LaunchOptions,
): Command {
  const program = new Command("cronosdb")
    .description("A time-driven database: events that fire on time. Default command: serve.")
    .version(version)
    .exitOverride()
    .commandsGroup("Start:")
    .addCommand(serveCommand(launch))
    .addCommand(shellCommand(host))
    .addCommand(completionCommand(host))
    .helpCommand(true)
    .commandsGroup("Events and server status (these commands also work in the shell):");
  for (const command of builtinSubcommands(host)) program.addCommand(command);
  program
    .commandsGroup("Data and operations:")
    .addCommand(backupCommand())
    .addCommand(restoreCommand())
    .addCommand(compactCommand())
    .addCommand(importCommand())
    .addCommand(exportCommand())
    .addCommand(rulesCommand())
    .addCommand(clusterCommand())
    .addCommand(healthCommand())
    .addCommand(benchCommand())
    .addCommand(inspectCommand())
    .addCommand(repairCommand())
    .addCommand(resetPasswordCommand())
    .addCommand(completionCandidatesCommand(host, program), { hidden: true });
  configureErrorOutput(program);
  return program;
}
