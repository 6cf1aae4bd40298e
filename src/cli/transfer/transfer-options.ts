/** The flags that imports and exports share. */
import { Command, InvalidArgumentError, Option } from "commander";
import type { ServerConnectionOptions } from "./transfer-http-client.ts";

export const serverHelp = `
The default server is CRONOS_URL or http://127.0.0.1:8080. The URL may include credentials:
http://user:password@host:8080.
Exit status: 0 success, 1 some data was rejected or the command failed, 2 invalid flag or input.`;

export function addServerOptions(command: Command): Command {
  return command
    .option("--server <url>", "HTTP URL of the server")
    .option("--user <name>", "User to log in as")
    .option("--password <password>", "Password of --user, or of the user 'default'")
    .hook("preAction", (own) => {
      own.setOptionValue("defaultPassword", process.env["CRONOS_PASSWORD"]);
    })
    .exitOverride();
}

export function choiceOption(flag: string, text: string, values: readonly string[]): Option {
  return new Option(flag, `${text}: ${values.join(", ")}`).argParser((value) => {
    if (values.includes(value)) return value;
    throw new InvalidArgumentError(`Use one of ${values.join(", ")}.`);
  });
}

export interface TransferFlags extends ServerConnectionOptions {
  readonly dryRun?: boolean;
  readonly resume?: boolean;
}

export const stdoutDefaultHelp = "standard output if omitted";
export const resumeHelp = "Resume an interrupted run of the same import";

export function transferSubcommand(format: string, text: string): Command {
  return addServerOptions(new Command(format)).description(text).addHelpText("after", serverHelp);
}
