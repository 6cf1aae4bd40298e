/** An in-memory log of the most recent denied requests and failed logins, as shown by ACL LOG. */
import type { WallTimeMs } from "../../base/ids.ts";
import type { AccessDenial } from "./access-request.ts";

const ENTRIES_DEFAULT = 128;
/** The upper bound for `lengthMax`. It is needed because each denial searches all entries. */
export const ACCESS_LOG_LENGTH_LIMIT = 10_000;
/** Identical entries within this interval are merged into one. */
const MERGE_WINDOW_MS = 60_000;

export interface AccessDenialEntry {
  readonly reason: AccessDenial["reason"] | "auth";
  readonly context: "toplevel" | "multi" | "lua";
  readonly object: string;
  readonly user: string;
  /** The client's line in CLIENT LIST, or its address. */
  readonly client: string;
  readonly at: WallTimeMs;
}

export class AccessDenialLog {
  /** The maximum number of entries. A new value takes effect at the next denial. */
  lengthMax = ENTRIES_DEFAULT;
  readonly #listeners: ((entry: AccessDenialEntry) => void)[] = [];
  #entries: { readonly entry: AccessDenialEntry; readonly count: number }[] = [];

  /** The logged entries, newest first. */
  get entries(): readonly { readonly entry: AccessDenialEntry; readonly count: number }[] {
    return this.#entries;
  }

  /** Calls `listener` for every added entry, including duplicates that are merged. */
  onEntry(listener: (entry: AccessDenialEntry) => void): void {
    this.#listeners.push(listener);
  }

  add(entry: AccessDenialEntry): void {
    for (const listener of this.#listeners) listener(entry);
    const same = this.#entries.findIndex(({ entry: known }) => {
      return (
        known.reason === entry.reason &&
        known.context === entry.context &&
        known.object === entry.object &&
        known.user === entry.user &&
        entry.at - known.at < MERGE_WINDOW_MS
      );
    });
    const [known] = same < 0 ? [] : this.#entries.splice(same, 1);
    this.#entries.unshift({ entry, count: (known?.count ?? 0) + 1 });
    this.#entries.splice(this.lengthMax);
  }

  clear(): void {
    this.#entries = [];
  }
}
