/** Defines `cronosdb shell`, and a subcommand for each of the shell's built-in commands. */
import { Command, Option } from "commander";
import { outputFormats } from "./shell/formats.ts";
import type { ShellProcess } from "./shell/shell-process.ts";
import type { SessionOptions } from "./shell/session.ts";
import type { ShellOptions } from "./shell/start.ts";
import { argumentHelpLines, positionalsUsage } from "./shell/builtin-grammar.ts";
import { builtinCommands } from "./shell/builtin-commands.ts";
import type { BuiltinCommand } from "./shell/builtin-commands.ts";

const serverHelp = `
The default server is CRONOS_URL or http://127.0.0.1:8080. The password is read from
CRONOS_PASSWORD, --password-file or the URL: http://user:password@host:8080.
Exit status: 0 success, 1 failure, 2 usage error, 3 no connection.`;

/** The process interface that commands use, and the callback that receives their exit status. */
export interface CliProcessContext {
  readonly machine: ShellProcess;
  exit(status: number): void;
}

export function shellCommand({ machine, exit }: CliProcessContext): Command {
  const add = (text: string, earlier: readonly string[] = []): string[] => [...earlier, text];
  return withSession(new Command("shell"))
    .description("Shell for events, Redis commands and InfluxQL; also runs piped scripts")
    .argument("[url]", "HTTP URL of the server")
    .option("-c, --command <text>", "Run this command and exit; may be repeated", add)
    .option("--db <name>", "Database for InfluxQL statements")
    .option("--resp <host:port>", "RESP address for BEGIN and SUBSCRIBE behind a proxy or tunnel")
    .action(async (url: string | undefined, options: ShellOptions) => {
      const { startShell } = await import("./shell/start.ts");
      exit(await startShell(machine, { ...options, server: url ?? options.server }));
    });
}

export function builtinSubcommands(host: CliProcessContext): Command[] {
  return builtinCommands.map((word) => builtinSubcommand(word, host));
}

function builtinSubcommand(word: BuiltinCommand, { machine, exit }: CliProcessContext): Command {
  const clauses = argumentHelpLines(word);
  const said = clauses.length === 0 ? "" : `\nArguments, in any order:\n${clauses.join("\n")}\n`;
  const command = new Command(word.name)
    .description(word.summary)
    .usage([positionalsUsage(word), clauses.length === 0 ? "" : "…", "[options]"].join(" ").trim())
    .addHelpText("after", `${said}\nExample: cronosdb ${quotedForShells(word.example)}`)
    // The command parses its own arguments, so that the syntax is the same as at the shell prompt.
    .allowUnknownOption()
    .allowExcessArguments();
  if (word.hasQuery || word.places.includes("query"))
    command.option("--db <name>", "Database of the query");
  return withSession(command).action(async (options: SessionOptions) => {
    const { runBuiltinInNewSession } = await import("./shell/start.ts");
    exit(await runBuiltinInNewSession(machine, options, { word, args: command.args }));
  });
}

function withSession(command: Command): Command {
  return command
    .option("--server <url>", "HTTP URL of the server")
    .option("--user <name>", "User to log in as")
    .option("--password-file <file>", "Read the password from the first line of this file")
    .option("--namespace <name>", "Namespace to use; default: the user's home namespace")
    .option("--json", "Print JSON Lines")
    .addOption(
      new Option("--output <format>", "Default: table; raw in a pipe").choices(outputFormats),
    )
    .option("--tz <zone>", "Time zone, such as Berlin or UTC")
    .option("--yes", "Do not ask for confirmation of irreversible changes")
    .addHelpText("after", serverHelp)
    .exitOverride();
}

function quotedForShells(example: string): string {
  return example.replace(/\{.*\}/, "'$&'");
}
