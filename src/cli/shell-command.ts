/** `cronosdb shell`, and a subcommand for each of its plain words. */
import { Command, Option } from "commander";
import { formats } from "./shell/formats.ts";
import type { Machine } from "./shell/machine.ts";
import type { SessionOptions } from "./shell/session.ts";
import type { ShellOptions } from "./shell/start.ts";
import { clauseLines, placesText } from "./shell/word-grammar.ts";
import { words } from "./shell/words.ts";
import type { Word } from "./shell/words.ts";

const serverHelp = `
The default server is CRONOS_URL or http://127.0.0.1:8080. The password is in
CRONOS_PASSWORD, in --password-file or in the URL: http://user:password@host:8080.
Exit status: 0 done, 1 failed, 2 wrong use, 3 no connection.`;

/** Where the commands run, and what is told their exit status. */
export interface CommandHost {
  readonly machine: Machine;
  exit(status: number): void;
}

export function shellCommand({ machine, exit }: CommandHost): Command {
  const add = (text: string, earlier: readonly string[] = []): string[] => [...earlier, text];
  return withSession(new Command("shell"))
    .description("A prompt for events, Redis commands and InfluxQL; also runs a piped script")
    .argument("[url]", "HTTP interface of the server")
    .option("-c, --command <text>", "Run this instead; may be repeated", add)
    .option("--db <name>", "Database of InfluxQL")
    .option("--resp <host:port>", "For BEGIN and SUBSCRIBE, if a proxy or tunnel is in between")
    .action(async (url: string | undefined, options: ShellOptions) => {
      const { startShell } = await import("./shell/start.ts");
      exit(await startShell(machine, { ...options, server: url ?? options.server }));
    });
}

export function wordCommands(host: CommandHost): Command[] {
  return words.map((word) => wordCommand(word, host));
}

function wordCommand(word: Word, { machine, exit }: CommandHost): Command {
  const clauses = clauseLines(word);
  const said = clauses.length === 0 ? "" : `\nIn any order:\n${clauses.join("\n")}\n`;
  const command = new Command(word.name)
    .description(word.summary)
    .usage([placesText(word), clauses.length === 0 ? "" : "…", "[options]"].join(" ").trim())
    .addHelpText("after", `${said}\nExample: cronosdb ${quotedForShells(word.example)}`)
    // The word reads its own arguments, so that they are the same as at the prompt.
    .allowUnknownOption()
    .allowExcessArguments();
  if (word.hasQuery) command.option("--db <name>", "Database of the query");
  return withSession(command).action(async (options: SessionOptions) => {
    const { startWord } = await import("./shell/start.ts");
    exit(await startWord(machine, options, { word, args: command.args }));
  });
}

function withSession(command: Command): Command {
  return command
    .option("--server <url>", "HTTP interface of the server")
    .option("--user <name>", "User of the server")
    .option("--password-file <file>", "Its first line is the password")
    .option("--namespace <name>", "Default: the home of the user")
    .option("--json", "Write lines of JSON")
    .addOption(new Option("--output <format>", "Default: table, in a pipe raw").choices(formats))
    .option("--tz <zone>", "Zone of the times, such as Berlin or UTC")
    .option("--yes", "Do not ask before something is changed for good")
    .addHelpText("after", serverHelp)
    .exitOverride();
}

function quotedForShells(example: string): string {
  return example.replace(/\{.*\}/, "'$&'");
}
