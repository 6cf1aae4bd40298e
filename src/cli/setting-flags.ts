/** Adds flags for server settings to a command, and collects their values. */
import type { Command } from "commander";
import type { SettingName } from "../server/config/declaration.ts";
import type { SettingSources } from "../server/config/read-settings.ts";
import { createSettingFlag } from "./flag-option.ts";

/** Returns a function that turns the parsed options into the sources of the settings. */
export function addSettingFlags(command: Command, names: readonly SettingName[]) {
  command
    .option("--config <file>", "JSON file with any of these settings (CRONOS_CONFIG)")
    .addHelpText("after", "\nFlags override environment variables, which override the file.");
  const optionNames = new Map<string, SettingName>();
  for (const name of names) {
    const option = createSettingFlag(name);
    optionNames.set(option.attributeName(), name);
    command.addOption(option);
  }
  return ({ config: file, ...given }: Readonly<Record<string, unknown>>): SettingSources => {
    const flags = Object.fromEntries(
      Object.entries(given).map(([key, value]) => [optionNames.get(key) ?? key, value]),
    );
    return { flags, environment: process.env, ...(typeof file === "string" ? { file } : {}) };
  };
}
