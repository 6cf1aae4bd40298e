/** The flags that imports and exports share. */
import { Command, InvalidArgumentError, Option } from "commander";
import type { ServerPlace } from "./server-link.ts";

export const serverHelp = `
The default server is CRONOS_URL or http://127.0.0.1:8080. A URL may have the user:
http://user:password@host:8080.
Exit status: 0 all is done, 1 something was refused or failed, 2 a flag or the input is wrong.`;

export function withServer(command: Command): Command {
  return command
    .option("--server <url>", "HTTP interface of the server")
    .option("--user <name>", "User of the server")
    .option("--password <password>", "Password of the user, or else of the user default")
    .hook("preAction", (own) => {
      own.setOptionValue("defaultPassword", process.env["CRONOS_PASSWORD"]);
    })
    .exitOverride();
}

export function choice(flag: string, text: string, values: readonly string[]): Option {
  return new Option(flag, `${text}: ${values.join(", ")}`).argParser((value) => {
    if (values.includes(value)) return value;
    throw new InvalidArgumentError(`Use one of ${values.join(", ")}.`);
  });
}

export interface TransferGiven extends ServerPlace {
  readonly dryRun?: boolean;
  readonly resume?: boolean;
}

export const noFile = "without it, standard output";
export const resumeHelp = "Continue where the same import was interrupted";

export function formatCommand(format: string, text: string): Command {
  return withServer(new Command(format)).description(text).addHelpText("after", serverHelp);
}
