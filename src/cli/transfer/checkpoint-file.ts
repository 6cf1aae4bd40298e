/**
 * Stores an import's checkpoint in a file in the user's state directory. The file name is a hash of
 * the source, the server and the flags, so a checkpoint is never applied to a modified source file
 * or another server. The file is removed when the import finishes.
 */
import { createHash } from "node:crypto";
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { homedir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { urlWithoutCredentials } from "../http-target.ts";
import type { ImportCheckpoint } from "./checkpoint.ts";
import { serverUrl } from "./transfer-http-client.ts";
import type { ServerConnectionOptions } from "./transfer-http-client.ts";

/** The interval between saves, which bounds the work to repeat if the process is killed. */
const SAVE_MS = 1_000;
/** The checkpoint entry that records that some item was rejected. */
const REJECTED_ENTRY_KEY = "has refusals";

/** The flags that are excluded from the hash, because they may differ when an import is resumed. */
const otherFlags: ReadonlySet<string> = new Set([
  "server",
  "user",
  "password",
  "defaultPassword",
  "resume",
]);

export interface ImportInvocation {
  readonly format: string;
  /** A file, a folder or a URL. */
  readonly source: string;
  /** All command-line flags of the import. */
  readonly given: ServerConnectionOptions & { readonly resume?: boolean };
}

export interface CheckpointDependencies {
  readonly directory: string;
  readonly now: () => number;
}

export class CheckpointFile implements ImportCheckpoint {
  /** True if an interrupted run left a checkpoint. */
  readonly wasFound: boolean;
  /**
   * Returns whether any item was rejected. The result is saved, so that a resumed run does not
   * report full success.
   */
  hasRefused: () => boolean = () => false;
  readonly #path: string;
  readonly #now: () => number;
  readonly #before: ReadonlyMap<string, string>;
  readonly #marks: Map<string, string>;
  #savedAt: number;

  /** An existing checkpoint is used only with `--resume`. */
  constructor(run: ImportInvocation, { directory, now }: CheckpointDependencies) {
    this.#path = join(directory, `${digestOf(run)}.json`);
    this.#now = now;
    this.#savedAt = now();
    const found = readMarks(this.#path);
    this.wasFound = found.size > 0;
    this.#before = run.given.resume === true ? found : new Map();
    this.#marks = new Map(this.#before);
  }

  /** True if the interrupted run rejected any item. */
  get hadRefusals(): boolean {
    return this.#before.has(REJECTED_ENTRY_KEY);
  }

  markOf(part: string): string | undefined {
    return this.#before.get(part);
  }

  reach(part: string, mark: string): void {
    this.#marks.set(part, mark);
    if (this.#now() - this.#savedAt >= SAVE_MS) this.save();
  }

  /**
   * Writes the checkpoint and returns true if the import can be resumed from it. A write error does
   * not fail the import.
   */
  save(): boolean {
    this.#savedAt = this.#now();
    if (this.#marks.size === 0) return false;
    if (this.hasRefused()) this.#marks.set(REJECTED_ENTRY_KEY, "true");
    try {
      mkdirSync(dirname(this.#path), { recursive: true, mode: 0o700 });
      writeFileSync(`${this.#path}.part`, JSON.stringify([...this.#marks]), { mode: 0o600 });
      renameSync(`${this.#path}.part`, this.#path);
      return true;
    } catch {
      return false;
    }
  }

  remove(): void {
    try {
      rmSync(this.#path);
    } catch {
      // Ignore the error, because the checkpoint may never have been saved.
    }
  }
}

export function checkpointDirectory(): string {
  const state = process.env["XDG_STATE_HOME"] || join(homedir(), ".local", "state");
  return join(state, "cronosdb", "imports");
}

/**
 * Reads the saved positions. Returns an empty map if the file is missing or was torn by a power
 * loss.
 */
function readMarks(path: string): ReadonlyMap<string, string> {
  try {
    return new Map(JSON.parse(readFileSync(path, "utf8")) as [string, string][]);
  } catch {
    return new Map();
  }
}

function digestOf({ format, source, given }: ImportInvocation): string {
  const flags = Object.entries(given).filter(([name]) => !otherFlags.has(name));
  const from = source.includes("://") ? urlWithoutCredentials(source) : statesOf(resolve(source));
  const all = [format, from, urlWithoutCredentials(serverUrl(given)), flags.sort()];
  return createHash("sha256").update(JSON.stringify(all)).digest("hex").slice(0, 32);
}

/** Returns the path, size and modification time of a file, or of each file in a dump directory. */
function statesOf(path: string, depth = 2): readonly unknown[] {
  try {
    const found = statSync(path);
    if (!found.isDirectory() || depth === 0) return [path, found.size, found.mtimeMs];
    return readdirSync(path)
      .sort()
      .map((name) => statesOf(join(path, name), depth - 1));
  } catch {
    // Ignore the error, because the import itself reports why the source cannot be read.
    return [path];
  }
}
