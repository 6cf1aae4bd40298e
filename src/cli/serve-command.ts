/** `cronosdb serve`: its flags are the rows of the declaration of settings. */
import { Command } from "commander";
import { settingNames } from "../server/config/declaration.ts";
import type { SettingName, SettingValues } from "../server/config/declaration.ts";
import { plainTextWarnings } from "../server/config/plain-text-warnings.ts";
import { readSettings, readSettingsAgain } from "../server/config/read-settings.ts";
import { runServer, tellStartError } from "../server/run-server.ts";
import type { ReadyLine } from "../server/server.ts";
import { flagOption } from "./flag-option.ts";
import { welcomeText } from "./welcome.ts";
import type { Start } from "./welcome.ts";

export function serveCommand(consoleFolder: string | undefined): Command {
  const command = new Command("serve")
    .description("Run a server until SIGTERM or SIGINT")
    .option("--config <file>", "JSON file with any of these settings (CRONOS_CONFIG)")
    .addHelpText("after", "\nA flag overrides its variable, a variable overrides the file.")
    .exitOverride();
  const optionNames = new Map<string, SettingName>();
  for (const name of settingNames) {
    const option = flagOption(name);
    optionNames.set(option.attributeName(), name);
    command.addOption(option);
  }
  return command.action(async (options: Readonly<Record<string, unknown>>) => {
    const { config: file, ...given } = options;
    const flags = Object.fromEntries(
      Object.entries(given).map(([key, value]) => [optionNames.get(key) ?? key, value]),
    );
    process.exit(await serve(flags, typeof file === "string" ? file : undefined, consoleFolder));
  });
}

async function serve(
  flags: Record<string, unknown>,
  file: string | undefined,
  consoleFolder: string | undefined,
): Promise<number> {
  try {
    const sources = { flags, environment: process.env, ...(file === undefined ? {} : { file }) };
    const { values, warnings: unused } = readSettings(sources);
    const read = (): SettingValues => readSettingsAgain(sources).values;
    const warnings = [...unused, ...plainTextWarnings(values)];
    const { serverParts } = await import("../server/server-parts.ts");
    const onReady = (ready: ReadyLine, consoleUrl: string | undefined): void => {
      welcome(ready, { dataDir: values["data-dir"], consoleUrl });
    };
    const parts = { ...serverParts(), consoleFolder };
    return await runServer({ values, read, warnings, parts, onReady });
  } catch (error) {
    return tellStartError(error);
  }
}

/** For somebody who has typed only the program's name. */
function welcome(ready: ReadyLine, start: Omit<Start, "program">): void {
  if (process.argv.length > 2) return;
  const program = process.env["npm_command"] === "exec" ? "npx cronosdb" : "cronosdb";
  process.stderr.write(welcomeText(ready, { ...start, program }));
}
