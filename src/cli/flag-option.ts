/** Creates the command-line flag for a server setting. */
import { Option } from "commander";
import { settingDeclarations, environmentVariableName } from "../server/config/declaration.ts";
import type { SettingName } from "../server/config/declaration.ts";
import type { SettingDeclaration } from "../server/config/setting.ts";

export function createSettingFlag(name: SettingName): Option {
  const { form, help, default: initial, unnamed }: SettingDeclaration = settingDeclarations[name];
  const isSwitch = form === "";
  const value = unnamed === undefined ? `<${form}>` : `[${form}]`;
  const flag = isSwitch ? `--${name} [boolean]` : `--${name} ${value}`;
  const text = isSwitch ? help : `${help} [${initial}]`;
  return new Option(flag, `${text} (${environmentVariableName(name)})`);
}
