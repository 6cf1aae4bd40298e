/**
 * Collects the settings from all sources, in this order of precedence:
 *
 *   flag  >  environment variable  >  configuration file  >  default
 *
 * Every error is an INVALID_ARGUMENT that names the source, the value and what was expected.
 * Overridden values are checked, too, because they may take effect later.
 */
import { readFileSync, statSync } from "node:fs";
import { isError } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import { editDistance, nearestName } from "../../base/nearest-name.ts";
import { parseJsonBytes } from "../../base/plain-json.ts";
import type { SettingName, SettingValues } from "./declaration.ts";
import type { SettingDeclaration } from "./setting.ts";
import { settingDeclarations, environmentVariableName, settingNames } from "./declaration.ts";

export interface SettingSources {
  /** Flags of the command line by setting name. */
  readonly flags: Readonly<Record<string, unknown>>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The path of the configuration file. Defaults to CRONOS_CONFIG. */
  readonly file?: string;
}

export interface LoadedSettings {
  readonly values: SettingValues;
  /** Warnings about ignored variables and implausible values. */
  readonly warnings: readonly string[];
}

/** Returns the effective, validated settings. Throws INVALID_ARGUMENT. */
export function readSettings(sources: SettingSources): LoadedSettings {
  const file = fileOf(sources);
  const layers = [
    readDefaults(),
    file === undefined ? {} : readFile(file),
    readEnvironment(sources.environment),
    readFlags(sources.flags),
  ];
  // The cast is safe, because every setting has a valid default, so none is missing.
  const effective = Object.entries(Object.assign({}, ...layers) as Record<SettingName, Entry>);
  const pairs = effective.map(([name, { value }]) => [name, value]);
  const values = Object.freeze(Object.fromEntries(pairs) as SettingValues);
  if (values.requirepass === "") rejectMisspeltPasswordVariable(sources.environment);
  const valueWarnings = effective.flatMap(([, { warning }]) => warning ?? []);
  return { values, warnings: [...unknownVariables(sources.environment), ...valueWarnings] };
}

/**
 * Reads the settings for a reload. A pipe is rejected, as it would be empty or block the server.
 */
export function rereadSettings(sources: SettingSources): LoadedSettings {
  const file = fileOf(sources);
  if (file !== undefined && statSync(file, { throwIfNoEntry: false })?.isFile() === false) {
    const text = `Cannot read the configuration ${file} again: it is not a regular file`;
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  return readSettings(sources);
}

function fileOf({ file, environment }: SettingSources): string | undefined {
  return file ?? environment[environmentVariableName("config")];
}

interface Entry {
  readonly value: unknown;
  readonly warning: string | undefined;
}

type Layer = Partial<Record<SettingName, Entry>>;

function readDefaults(): Layer {
  return layer(settingNames, (name) => ({
    value: settingDeclarations[name].default,
    place: `--${name}`,
  }));
}

function readFlags(flags: Readonly<Record<string, unknown>>): Layer {
  rejectUnknown(Object.keys(flags), { known: settingNames, what: "flag", where: "command line" });
  return layer(settingNames, (name) => ({ value: flags[name], place: `--${name}` }));
}

function readEnvironment(environment: Readonly<Record<string, string | undefined>>): Layer {
  return layer(settingNames, (name) => {
    const origin = environmentVariableName(name);
    return { value: environment[origin], place: origin };
  });
}

/**
 * Returns a warning for each unknown CRONOS_ variable. These are not errors, because container
 * platforms add variables with the same prefix (a service named "cronos" gets CRONOS_SERVICE_HOST).
 */
function unknownVariables(environment: Readonly<Record<string, string | undefined>>): string[] {
  const known = [...settingNames, "config"].map(environmentVariableName);
  return Object.keys(environment)
    .filter((name) => name.startsWith("CRONOS_") && !known.includes(name))
    .filter((name) => !isClientVariable(name, environment))
    .map((name) => {
      if (name === "CRONOS_PASSWORD") {
        return `${name} is for clients: the server's password is set with CRONOS_REQUIREPASS`;
      }
      return unknownText(name, { known, what: "environment variable", where: "environment" });
    });
}

/**
 * Returns whether the variable is meant for a client. CRONOS_PASSWORD counts only if
 * CRONOS_REQUIREPASS is set too, because it otherwise may have been meant for the server.
 */
function isClientVariable(name: string, environment: Readonly<Record<string, unknown>>): boolean {
  if (name === "CRONOS_PASSWORD") return "CRONOS_REQUIREPASS" in environment;
  return name === "CRONOS_URL" || name === "CRONOS_RESP_URL";
}

/** The maximum edit distance at which a variable counts as a misspelt CRONOS_REQUIREPASS. */
const misspellingEditsMax = 3;

/** Throws for a misspelt CRONOS_REQUIREPASS: the server would be open to everybody. */
function rejectMisspeltPasswordVariable(
  environment: Readonly<Record<string, string | undefined>>,
): void {
  const right = environmentVariableName("requirepass");
  const letters = (name: string): string => name.toUpperCase().replaceAll("_", "");
  const missed = Object.keys(environment).find((name) => {
    if (name === right) return false;
    const isLonger = /^CRONOS(?:DB)?REQUIREPASS/.test(letters(name));
    return isLonger || editDistance(letters(name), letters(right)) <= misspellingEditsMax;
  });
  if (missed === undefined) return;
  const text = `Unknown environment variable ${missed}: the password is set with ${right}`;
  throw new CronosError("INVALID_ARGUMENT", text, { details: { field: missed } });
}

function readFile(path: string): Layer {
  const content = parseFile(path);
  rejectUnknown(Object.keys(content), { known: settingNames, what: "setting", where: path });
  return layer(settingNames, (name) => ({ value: content[name], place: `${name} in ${path}` }));
}

function parseFile(path: string): Record<string, unknown> {
  const content = parseJsonBytes(readBytes(path), `Configuration ${path}`);
  if (typeof content !== "object" || content === null || Array.isArray(content)) {
    throw new CronosError("INVALID_ARGUMENT", `Configuration ${path} must be a JSON object`);
  }
  return Object.fromEntries(Object.entries(content));
}

function readBytes(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    const reason = isError(error) ? error.message : String(error);
    throw new CronosError("INVALID_ARGUMENT", `Cannot read the configuration ${path}: ${reason}`, {
      cause: error,
    });
  }
}

/** Validates and returns the settings that one source defines. */
function layer(
  names: readonly SettingName[],
  find: (name: SettingName) => { value: unknown; place: string },
): Layer {
  const values: Layer = {};
  for (const name of names) {
    const { value: written, place } = find(name);
    if (written === undefined) continue;
    // Strip trailing carriage returns, which come from an environment file that was saved on
    // Windows.
    const value = typeof written === "string" ? written.replace(/\r+$/, "") : written;
    const result = settingDeclarations[name].check.safeParse(value);
    if (!result.success) {
      const expected = result.error.issues[0]?.message ?? "";
      const { isSecret = false, mayHaveSecret = isSecret }: SettingDeclaration =
        settingDeclarations[name];
      throw mayHaveSecret ? invalidSecret(place, expected) : invalid(place, value, expected);
    }
    values[name] = {
      value: result.data,
      warning: missingUnit(settingDeclarations[name], place, value),
    };
  }
  return values;
}

/**
 * Returns a warning for an implausibly small number without a unit, except 0. This is not an error,
 * because earlier versions accepted such values.
 */
function missingUnit(
  setting: SettingDeclaration,
  origin: string,
  value: unknown,
): string | undefined {
  const text = String(value).trim();
  if (!/^0*[1-9]\d*$/.test(text) || Number(text) >= (setting.plausibleMin ?? 0)) return undefined;
  const isDuration = setting.form === "duration";
  const unit = isDuration ? "milliseconds" : "bytes";
  const examples = isDuration
    ? `${text}ms, ${text}s or ${text}h`
    : `${text}B, ${text}MB or ${text}GB`;
  return (
    `${origin} is ${text} without a unit, which means ${unit}; the default is ` +
    `${setting.default}. Add the unit that you mean, such as ${examples}`
  );
}

function invalid(origin: string, value: unknown, expected: string): CronosError {
  const text = `Invalid ${origin} ${JSON.stringify(value)}: expected ${expected}`;
  return new CronosError("INVALID_ARGUMENT", text, { details: { field: origin, value, expected } });
}

function invalidSecret(origin: string, expected: string): CronosError {
  const details = { field: origin, expected };
  return new CronosError("INVALID_ARGUMENT", `Invalid ${origin}: expected ${expected}`, {
    details,
  });
}

interface KnownNames {
  readonly known: readonly string[];
  readonly what: string;
  readonly where: string;
}

function rejectUnknown(written: readonly string[], space: KnownNames): void {
  const unknown = written.find((name) => !space.known.includes(name));
  if (unknown === undefined) return;
  throw new CronosError("INVALID_ARGUMENT", unknownText(unknown, space), {
    details: { field: unknown },
  });
}

function unknownText(name: string, { known, what, where }: KnownNames): string {
  const nearest = nearestName(name, known);
  const hint = nearest === undefined ? "" : `: did you mean ${JSON.stringify(nearest)}?`;
  return `Unknown ${what} ${JSON.stringify(name)} in ${where}${hint}`;
}
