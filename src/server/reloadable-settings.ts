/**
 * Holds and reloads the settings of a server process. They outlive any one Server, because a
 * cluster node creates a new Server for each role.
 *
 * A reload is all or nothing: everything that can fail comes before the first change. Settings that
 * need a restart keep their value, and are reported at each reload until then.
 */
import { CronosError, toCronosError } from "../base/errors.ts";
import type { ReloadResult } from "../protocols/http/server-control.ts";
import { checkBackupDirectory } from "./config/backup-directory.ts";
import { settingDeclarations, settingNames } from "./config/declaration.ts";
import type { SettingName, SettingValues } from "./config/declaration.ts";
import type { SettingDeclaration } from "./config/setting.ts";
import { readSettings } from "./config/read-settings.ts";
import { buildServerConfig } from "./config/server-config.ts";
import type { ServerConfig, TlsFiles } from "./config/server-config.ts";
import { formatSettingValue, formatRedactedSettingValue } from "./config/setting-text.ts";

export interface ReloadableSettingsDependencies {
  /** Reads all sources again. Throws INVALID_ARGUMENT. */
  read(): SettingValues;
  /** The number of shard processes that share the memory budget. The default is 1. */
  readonly processCount?: number;
  /** Switches to these TLS files, or throws and keeps the old files. */
  reloadTls?(files: TlsFiles): void;
  /** Called after each reload that has succeeded. */
  onReloaded?(values: SettingValues): void;
  readonly log: {
    info(details: object, text: string): void;
    warn(details: object, text: string): void;
  };
}

/** The TLS settings, which a reload changes together, because a certificate must match its key. */
const tlsNames: readonly SettingName[] = ["tls-cert", "tls-key", "tls-ca"];

export class ReloadableSettings {
  readonly #deps: ReloadableSettingsDependencies;
  readonly #defaults = readSettings({ flags: {}, environment: {} }).values;
  readonly #listeners = new Set<(config: ServerConfig) => void>();
  #values: SettingValues;
  #config: ServerConfig;

  /** Throws INVALID_ARGUMENT for conflicting settings. */
  constructor(values: SettingValues, deps: ReloadableSettingsDependencies) {
    this.#deps = deps;
    this.#values = values;
    this.#config = buildServerConfig(values, deps.processCount);
  }

  get config(): ServerConfig {
    return this.#config;
  }

  /** The settings that differ from their defaults, with secrets redacted. */
  get nonDefault(): Readonly<Record<string, string>> {
    const names = differing(this.#defaults, this.#values);
    return Object.fromEntries(
      names.map((name) => [name, formatRedactedSettingValue(name, this.#values)]),
    );
  }

  /**
   * Calls `listener` after each reload that changes a setting. Returns a function that
   * unsubscribes.
   */
  onChange(listener: (config: ServerConfig) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Reloads the settings and logs the result. If it throws INVALID_ARGUMENT, nothing has changed.
   */
  reload(): ReloadResult {
    const { log } = this.#deps;
    const before = this.#values;
    const needRestart = this.#applyNewValues();
    const changed = differing(before, this.#values).map((setting) => {
      const from = formatRedactedSettingValue(setting, before);
      const to = formatRedactedSettingValue(setting, this.#values);
      return { setting, from, to };
    });
    // Log before notifying the listeners, which may raise the log level.
    log.info({ changed }, "The settings were reloaded");
    if (needRestart.length > 0) {
      log.warn({}, `These settings change only with a restart: ${needRestart.join(", ")}`);
    }
    if (changed.length > 0) for (const listener of this.#listeners) listener(this.#config);
    this.#deps.onReloaded?.(this.#values);
    return { changed, needRestart };
  }

  /** Reads and applies the new values. Returns the changed settings that need a restart. */
  #applyNewValues(): SettingName[] {
    try {
      const wanted = this.#deps.read();
      // Reject settings that would fail the next start now, while an operator is watching.
      buildServerConfig(wanted);
      const left = differing(this.#values, wanted).filter((name) => !this.#mayChange(name, wanted));
      const kept = Object.fromEntries(left.map((name) => [name, this.#values[name]]));
      const values = Object.freeze({ ...wanted, ...kept });
      const config = buildServerConfig(values, this.#deps.processCount);
      const directory = config.backups?.directory;
      const isMoved = directory !== undefined && directory !== this.#config.backups?.directory;
      if (isMoved) checkBackupDirectory(directory);
      if (config.tls !== undefined) this.#deps.reloadTls?.(config.tls);
      this.#values = values;
      this.#config = config;
      return left;
    } catch (thrown) {
      const { code, message, details } = toCronosError(thrown);
      const error = new CronosError(code, `No setting was changed: ${message}`, { details });
      this.#deps.log.warn({}, error.message);
      throw error;
    }
  }

  #mayChange(name: SettingName, wanted: SettingValues): boolean {
    const { reload }: SettingDeclaration = settingDeclarations[name];
    if (reload !== "if on") return reload === "yes";
    return (tlsNames.includes(name) ? tlsNames : [name]).every((each) => {
      const off = this.#defaults[each];
      return (wanted[each] === off) === (this.#values[each] === off);
    });
  }
}

function differing(a: SettingValues, b: SettingValues): SettingName[] {
  return settingNames.filter((name) => formatSettingValue(name, a) !== formatSettingValue(name, b));
}
