/**
 * Declares every setting of `cronosdb serve` once. Each entry defines the flag (--data-dir), the
 * environment variable (CRONOS_DATA_DIR), the key in the configuration file ("data-dir"), the help
 * text, the default, the validation and the value's type.
 *
 * A default is written as a user would write it, and is validated like any other value.
 * server-config.ts checks combinations of settings.
 */
import * as z from "zod";
import { defaultEngineSettings } from "../../engine/common/settings.ts";
import { parseAllowedHosts } from "./allowed-hosts.ts";
import {
  durationValidator,
  booleanValidator,
  enumValidator,
  validatorFromParser,
  pathValidator,
} from "./setting-checks.ts";
import { backupSettings } from "./backup-settings.ts";
import { shardSettings } from "./shard-settings.ts";
import { listenerSettings } from "./listener-settings.ts";
import { clusterSettings } from "./cluster-settings.ts";
import { databaseSettings } from "./database-settings.ts";
import type { SettingDeclaration } from "./setting.ts";

export const logLevels = ["trace", "debug", "info", "warn", "error", "silent"] as const;

const name = z.string().regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/, {
  error: "letters, digits, '.', '_' and '-', at most 63, a letter or digit first",
});

export const settingDeclarations = {
  "node-id": {
    form: "name",
    default: defaultEngineSettings.nodeId,
    help: "Name of this node in listings and metrics",
    check: name,
  },
  "data-dir": {
    form: "path",
    default: "./data",
    help: "Directory of the database; created if it is missing",
    check: pathValidator,
  },
  ...listenerSettings,
  ...shardSettings,
  ...clusterSettings,
  insecure: {
    form: "",
    default: "false",
    help:
      "Without a password, allow listening on other addresses than loopback, and opening a " +
      "database that had a password",
    check: booleanValidator,
  },
  ...databaseSettings,
  "rates-interval": {
    form: "duration",
    default: "10s",
    help: "How often topic and group statistics are written to the database _server; 0: never",
    check: durationValidator(0, 3_600_000).transform((ms) => (ms === 0 ? 0 : Math.max(ms, 1000))),
    plausibleMin: 1_000,
    reload: "yes",
  },
  "webhook-hosts": {
    form: "hosts",
    default: "off",
    help: "Hosts to which groups may post their events: a.example, *.b.example, 10.0.0.7:8080, *",
    check: validatorFromParser(
      parseAllowedHosts,
      "hosts such as a.example or *.b.example:443, with commas, * or off",
    ),
    reload: "yes",
  },
  ...backupSettings,
  "ready-file": {
    form: "file",
    default: "off",
    help: "File that contains the ready line while the server runs; read by cronosdb health",
    check: pathValidator,
  },
  "log-level": {
    form: "level",
    default: "info",
    help: "Minimum severity of messages written to standard error",
    check: enumValidator(logLevels),
    reload: "yes",
  },
} as const satisfies Record<string, SettingDeclaration>;

export type SettingName = keyof typeof settingDeclarations;

/** The parsed and validated values of all settings. */
export type SettingValues = {
  readonly [Name in SettingName]: z.infer<(typeof settingDeclarations)[Name]["check"]>;
};

export const settingNames = Object.keys(settingDeclarations) as SettingName[];

/** Returns a setting's environment variable: data-dir becomes CRONOS_DATA_DIR. */
export function environmentVariableName(setting: string): string {
  return `CRONOS_${setting.toUpperCase().replaceAll("-", "_")}`;
}
