/** Formats the values of settings as text, for comparison and for display. */
import { REDACTED_TEXT } from "../../base/redact-url.ts";
import { redactNatsAddresses } from "../../log/jetstream/nats-address.ts";
import { formatAllowedHost } from "./allowed-hosts.ts";
import { settingDeclarations } from "./declaration.ts";
import type { SettingName, SettingValues } from "./declaration.ts";
import type { SettingDeclaration } from "./setting.ts";
import { formatListenAddress } from "./listen-address.ts";
import { formatDuration, formatSize } from "./units.ts";

/** Returns a setting's canonical text, so that equal values match however they were written. */
export function formatSettingValue(name: SettingName, values: SettingValues): string {
  const value = values[name];
  const { form, default: initial }: SettingDeclaration = settingDeclarations[name];
  if (typeof value === "object") {
    if ("port" in value) return formatListenAddress(value);
    const texts = value.map((each) => (typeof each === "string" ? each : formatAllowedHost(each)));
    return texts.join(",") || "off";
  }
  if (typeof value !== "number") return String(value);
  if (value === 0 && initial === "auto") return initial;
  if (form === "size") return formatSize(value);
  return form === "duration" ? formatDuration(value) : String(value);
}

/** Returns a setting's text with passwords redacted. */
export function formatRedactedSettingValue(name: SettingName, values: SettingValues): string {
  const text = formatSettingValue(name, values);
  const { isSecret = false }: SettingDeclaration = settingDeclarations[name];
  if (isSecret) return text === "" ? text : REDACTED_TEXT;
  return name === "cluster" ? redactNatsAddresses(text) : text;
}
