/** The newest denied requests and wrong passwords, for administrators. Kept in memory only. */
import type { WallTimeMs } from "../../base/ids.ts";
import type { Denial } from "./access-request.ts";

const ENTRIES_DEFAULT = 128;
/** The most that `lengthMax` may be: each denial searches all entries. */
export const ENTRIES_LIMIT = 10_000;
/** Entries that say the same within this time are one. */
const SAME_MS = 60_000;

export interface AccessLogEntry {
  readonly reason: Denial["reason"] | "auth";
  readonly context: "toplevel" | "multi" | "lua";
  readonly object: string;
  readonly user: string;
  /** Its line of CLIENT LIST, or where it came from. */
  readonly client: string;
  readonly at: WallTimeMs;
}

export class AccessLog {
  /** Entries that are kept, from the next denial on. */
  lengthMax = ENTRIES_DEFAULT;
  readonly #listeners: ((entry: AccessLogEntry) => void)[] = [];
  #entries: { readonly entry: AccessLogEntry; readonly count: number }[] = [];

  /** Newest first. */
  get entries(): readonly { readonly entry: AccessLogEntry; readonly count: number }[] {
    return this.#entries;
  }

  /** Calls `listener` for each entry, also for those that repeat one. */
  onEntry(listener: (entry: AccessLogEntry) => void): void {
    this.#listeners.push(listener);
  }

  add(entry: AccessLogEntry): void {
    for (const listener of this.#listeners) listener(entry);
    const same = this.#entries.findIndex(({ entry: known }) => {
      return (
        known.reason === entry.reason &&
        known.context === entry.context &&
        known.object === entry.object &&
        known.user === entry.user &&
        entry.at - known.at < SAME_MS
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
