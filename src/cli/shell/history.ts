/**
 * What was typed, kept for the next start in a file that only its owner can read: a command a line,
 * oldest first. Shells that run side by side append to it. A command that may have a password is
 * kept in memory only.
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
import { systemCode } from "../../base/any-realm.ts";
import type { Machine } from "./machine.ts";
import { withoutComment } from "./statement.ts";

const LINES_MAX = 1000;
const LINE_CHARS_MAX = 10_000;
const OWNER_ONLY = 0o600;

/** Wide on purpose: a command with a typing error still has its password. */
const secrets: readonly RegExp[] = [
  /^\s*["']?(?:auth|hello|migrate)\b/i,
  /^\s*["']?acl\b.*(?:\bsetuser\b|[<>#!])/is,
  /^\s*["']?config\b.*(?:pass|auth)/is,
  /\b(?:create\s+user|set\s+password|with\s+password)\b/i,
  /:\/\/[^\s/]*@/,
  /--password\b/,
  // The habit of bash for what is to be forgotten.
  /^ /,
];

export function hasSecret(command: string): boolean {
  return secrets.some((pattern) => pattern.test(command));
}

/** Undefined: the user has no home. */
export function historyFile({ env }: Machine): string | undefined {
  const usual = env["HOME"] ? join(env["HOME"], ".local/state") : env["LOCALAPPDATA"];
  const state = env["XDG_STATE_HOME"] || usual;
  return state ? join(state, "cronosdb/history") : undefined;
}

export class History {
  #file: string | undefined;
  readonly #warn: (text: string) => void;
  /** Newest first. */
  #lines: string[] = [];

  /** A file that cannot be used is no reason to fail: `warn` is told once. */
  constructor(file: string | undefined, warn: (text: string) => void) {
    this.#file = file;
    this.#warn = warn;
    this.#withFile((path) => this.#load(path));
  }

  get lines(): readonly string[] {
    return this.#lines;
  }

  /** `isKnown`: it was a command. What was none may be a password, typed in the wrong window. */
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
    // A link to /dev/null is how people switch a history off.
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
      this.#warn(`The history is not kept: cannot use ${path}: ${systemCode(error) ?? error}`);
    }
  }
}
