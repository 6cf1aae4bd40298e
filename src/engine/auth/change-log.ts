/**
 * Who has changed what: the newest changes that operators have made, over any protocol.
 *
 *   row key               value
 *   "O" 2, number u48     JSON of Change
 *
 * A change is noted when it has been made, in an operation of its own. Programs use some of the
 * same operations all the time, so repetitions are limited: they would push out the rest.
 */
import { keyAfterPrefix, keyU48, readKeyU48 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { jsonValue, readJson } from "../../models/events/topics/rows.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";

const prefix: Key = "O\x02";
export const CHANGES_MAX = 10_000;
/** Old ones go in steps of so many. */
const TRIM_STEP = 100;
/** Of one operation of one user, unless they come from the console. */
export const REPEATS_MAX = 20;
const REPEATS_MS = 60_000;
const TEXT_CHARACTERS_MAX = 500;
const IDS_MAX = 10;

export interface AuditEntry {
  /** A few plain words: "paused the group". */
  readonly operation: string;
  /** Absent: it is about the server. */
  readonly namespace?: string | undefined;
  readonly topic?: string | undefined;
  readonly group?: string | undefined;
  /** Of events. */
  readonly ids?: readonly string[] | undefined;
  readonly detail?: string | undefined;
}

export interface Actor {
  /** Binary. */
  readonly name: string;
  /** A person at the console, not a program. */
  readonly isAtConsole?: boolean;
}

export interface Change extends AuditEntry {
  /** Larger for each new one. */
  readonly number: number;
  readonly time: number;
  readonly user: string;
}

export class ChangeLog {
  readonly #shard: Shard;
  readonly #clock: Pick<Clock, "now">;
  /** Those of the tip, oldest first, once they were asked for. */
  #known: Change[] | undefined;
  readonly #repeats = new Map<string, number>();
  #repeatsSince = 0;

  constructor(shard: Shard, clock: Pick<Clock, "now">) {
    this.#shard = shard;
    this.#clock = clock;
    shard.attach({ rebuild: () => void (this.#known = undefined) });
  }

  /** Resolves when it is durable. Never rejects: the change itself has been made. */
  async note(actor: Actor, entry: AuditEntry): Promise<void> {
    if (actor.isAtConsole !== true && this.#isRepeated(`${actor.name} ${entry.operation}`)) return;
    const user = Buffer.from(actor.name, "latin1").toString("utf8");
    const ids = entry.ids?.slice(0, IDS_MAX).map(cut);
    const noted = { ...entry, ids, detail: entry.detail && cut(entry.detail), user };
    // It may be called from a hook of the shard.
    const written = Promise.resolve().then(() => this.#shard.execute((tx) => this.#add(tx, noted)));
    await written.catch(() => undefined);
  }

  /** Those that are wanted, newest first, with numbers below `before`. They are durable. */
  async list(
    isWanted: (change: Change) => boolean,
    { limit, before = Infinity }: { readonly limit: number; readonly before?: number | undefined },
  ): Promise<readonly Change[]> {
    this.#known ??= Array.from(this.#shard.tip.range(prefix, end), ([, value]) => {
      return readJson<Change>(value);
    });
    const found: Change[] = [];
    for (const change of this.#known.toReversed()) {
      if (change.number < before && isWanted(change) && found.push(change) === limit) break;
    }
    await this.#shard.tipDurable();
    return found;
  }

  #add(tx: Transaction, noted: Omit<Change, "number" | "time">): void {
    const [last] = tx.range(prefix, end, { reverse: true, limit: 1 });
    const number = last === undefined ? 1 : readKeyU48(last[0], prefix.length) + 1;
    const change = { ...noted, number, time: this.#clock.now() };
    const value = jsonValue(change);
    // What operators do on a full disk is worth knowing, too.
    tx.useReserve(value.length + 64);
    tx.put(prefix + keyU48(number), value);
    const oldest = number % TRIM_STEP === 0 ? number - CHANGES_MAX + TRIM_STEP : 0;
    if (oldest > 0) tx.deleteRange(prefix, prefix + keyU48(oldest));
    tx.onApplied(() => {
      this.#known?.push(change);
      if (oldest > 0) this.#known = this.#known?.filter((each) => each.number >= oldest);
    });
  }

  #isRepeated(key: string): boolean {
    const now = this.#clock.now();
    if (Math.abs(now - this.#repeatsSince) >= REPEATS_MS) {
      this.#repeats.clear();
      this.#repeatsSince = now;
    }
    const count = (this.#repeats.get(key) ?? 0) + 1;
    this.#repeats.set(key, count);
    return count > REPEATS_MAX;
  }
}

const end = keyAfterPrefix(prefix);

function cut(text: string): string {
  if (text.length <= TEXT_CHARACTERS_MAX) return text;
  return `${text.slice(0, TEXT_CHARACTERS_MAX).toWellFormed()}…`;
}
