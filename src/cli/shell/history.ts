/**
 * Saves the command history in a file that only its owner can read, one command per line, oldest
 * first. Concurrent shells append to the same file. A command that may contain a password is kept
 * only in memory.
 */
import {
  appendFileSync,
  chmodSync,
  mkdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { systemErrorCode } from "../../base/any-realm.ts";
import type { ShellProcess } from "./shell-process.ts";
import { withoutComment } from "./statement.ts";

const LINES_MAX = 1000;
const LINE_CHARS_MAX = 10_000;
const OWNER_ONLY = 0o600;

/**
 * Patterns for commands that may contain a password. They are broad, so that they also match
 * mistyped commands.
 */
const secrets: readonly RegExp[] = [
  /^\s*["']?(?:auth|hello|migrate)\b/i,
  /^\s*["']?acl\b.*(?:\bsetuser\b|[<>#!])/is,
  /^\s*["']?config\b.*(?:pass|auth)/is,
  /\b(?:create\s+user|set\s+password|with\s+password)\b/i,
  /:\/\/[^\s/]*@/,
  /--password\b/,
  // As in bash, a leading space keeps a command out of the history file.
  /^ /,
];

export function hasSecret(command: string): boolean {
  return secrets.some((pattern) => pattern.test(command));
}

/** Returns the path of the history file, or undefined if the user has no home directory. */
export function historyFile({ env }: ShellProcess): string | undefined {
  const usual = env["HOME"] ? join(env["HOME"], ".local/state") : env["LOCALAPPDATA"];
  const state = env["XDG_STATE_HOME"] || usual;
  return state ? join(state, "cronosdb/history") : undefined;
}

export class CommandHistory {
  #file: string | undefined;
  readonly #warn: (text: string) => void;
  /** The commands, newest first. */
  #lines: string[] = [];

  /** If the file cannot be used, `warn` is called once and the history is kept only in memory. */
  constructor(file: string | undefined, warn: (text: string) => void) {
    this.#file = file;
    this.#warn = warn;
    this.#withFile((path) => this.#load(path));
  }

  get lines(): readonly string[] {
    return this.#lines;
  }

  /**
   * Adds a command. Unrecognized input (`isKnown` is false) is not saved to the file, because it
   * may be a password typed in the wrong window.
   */
  add(command: string, isKnown: boolean): void {
    const parts = command.split("\n");
    const line =
      parts.length === 1 ? command : parts.map((each) => withoutComment(each).trim()).join(" ");
    if (line.trim() === "" || line === this.#lines[0]) return;
    this.#lines = [line, ...this.#lines.slice(0, LINES_MAX - 1)];
    if (!isKnown || line.length > LINE_CHARS_MAX || hasSecret(command) || hasSecret(line)) return;
    this.#withFile((path) => appendFileSync(path, `${line}\n`, { mode: OWNER_ONLY }));
  }

  #load(path: string): void {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    appendFileSync(path, "", { mode: OWNER_ONLY });
    // Skip anything but a regular file, because users disable the history by linking it to
    // /dev/null.
    if (!statSync(path).isFile()) return;
    chmodSync(path, OWNER_ONLY);
    const all = readFileSync(path, "utf8").split("\n");
    const last = all.filter((line) => /^[\t\P{Cc}]+$/u.test(line)).slice(-LINES_MAX);
    this.#lines = last.toReversed();
    if (all.length <= 2 * LINES_MAX) return;
    const shorter = `${path}.${process.pid}`;
    writeFileSync(shorter, `${last.join("\n")}\n`, { mode: OWNER_ONLY });
    renameSync(shorter, path);
  }

  #withFile(use: (path: string) => void): void {
    const path = this.#file;
    try {
      if (path !== undefined) use(path);
    } catch (error) {
      this.#file = undefined;
      this.#warn(`The history is not kept: cannot use ${path}: ${systemErrorCode(error) ?? error}`);
    }
  }
}
