/**
 * The audit log, which records the most recent changes that operators made over any protocol.
 *
 *   row key               value
 *   "O" 2, number u48     JSON of AuditRecord
 *   "O" 3, shard u8       the last AuditRecord that the meta shard has received from that shard
 *
 * An entry is written after the change, in a separate transaction. Applications call some of the
 * audited operations constantly, so repeats are rate-limited to keep them from evicting other
 * entries.
 */
import { keyAfterPrefix, encodeKeyU48, encodeKeyU8, readKeyU48 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { encodeJsonRowValue, decodeJsonRowValue } from "../../models/events/topics/rows.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";

const prefix: Key = "O\x02";
const receivedPrefix: Key = "O\x03";
export const AUDIT_ENTRIES_MAX = 10_000;
/** Old entries are deleted in batches of this size. */
const TRIM_STEP = 100;
/**
 * The maximum number of entries per user and operation within REPEATS_MS. Changes made in the
 * console are exempt.
 */
export const AUDIT_REPEATS_MAX = 20;
const REPEATS_MS = 60_000;
const TEXT_CHARACTERS_MAX = 500;
const IDS_MAX = 10;

export interface AuditEntry {
  /** A short description, such as "paused the group". */
  readonly operation: string;
  /** The affected namespace. It is omitted for server-wide changes. */
  readonly namespace?: string | undefined;
  readonly topic?: string | undefined;
  readonly group?: string | undefined;
  /** The ids of the affected events. */
  readonly ids?: readonly string[] | undefined;
  readonly detail?: string | undefined;
}

export interface AuditActor {
  /** The user name as a binary string. */
  readonly name: string;
  /** True if the change was made by a person in the web console rather than by a program. */
  readonly isAtConsole?: boolean;
}

export interface AuditRecord extends AuditEntry {
  /** A sequence number that increases with each entry. */
  readonly number: number;
  readonly time: number;
  readonly user: string;
}

export class AuditLog {
  onRecorded: () => void = () => {};
  /** Waits for the entries that other shards have recorded. */
  catchUp: (() => Promise<void>) | undefined;
  readonly #shard: Shard;
  readonly #clock: Pick<Clock, "now">;
  /** A cache of all entries, including those not yet durable, oldest first. list() fills it. */
  #cached: AuditRecord[] | undefined;
  readonly #repeats = new Map<string, number>();
  #repeatsSince = 0;

  constructor(shard: Shard, clock: Pick<Clock, "now">) {
    this.#shard = shard;
    this.#clock = clock;
    shard.attach({ rebuild: () => void (this.#cached = undefined) });
  }

  /**
   * Records an entry and resolves when it is durable. Never rejects, because the audited change has
   * already been made.
   */
  async record(actor: AuditActor, entry: AuditEntry): Promise<void> {
    if (actor.isAtConsole !== true && this.#isRepeated(`${actor.name} ${entry.operation}`)) return;
    const user = Buffer.from(actor.name, "latin1").toString("utf8");
    const ids = entry.ids?.slice(0, IDS_MAX).map(truncate);
    const noted = { ...entry, ids, detail: entry.detail && truncate(entry.detail), user };
    // The write is deferred because the caller may be running inside a shard hook.
    const written = Promise.resolve().then(() =>
      this.#shard.execute((tx) => this.#add(tx, { ...noted, time: this.#clock.now() })),
    );
    await written.catch(() => undefined);
    this.onRecorded();
  }

  oldest(): AuditRecord | undefined {
    const [first] = this.#shard.durable.range(prefix, end, { limit: 1 });
    return first && decodeJsonRowValue(first[1]);
  }

  /** Adds an entry of another shard, unless that shard repeats it after a lost reply. */
  receive(shard: number, entry: AuditRecord): Promise<void> {
    const key = receivedPrefix + encodeKeyU8(shard);
    const value = encodeJsonRowValue(entry);
    return this.#shard.execute((tx) => {
      const last = tx.get(key);
      if (last !== undefined && value.equals(last)) return;
      tx.useReserve(key.length + value.length);
      tx.put(key, value);
      this.#add(tx, entry);
    });
  }

  remove({ number }: AuditRecord): Promise<void> {
    return this.#shard.execute((tx) => {
      tx.delete(prefix + encodeKeyU48(number));
      this.#cached = undefined;
    });
  }

  /**
   * Returns the durable entries that match `isWanted` and are numbered below `before`, newest
   * first.
   */
  async list(
    isWanted: (change: AuditRecord) => boolean,
    { limit, before = Infinity }: { readonly limit: number; readonly before?: number | undefined },
  ): Promise<readonly AuditRecord[]> {
    if (this.catchUp !== undefined) await this.catchUp();
    this.#cached ??= Array.from(this.#shard.tip.range(prefix, end), ([, value]) => {
      return decodeJsonRowValue<AuditRecord>(value);
    });
    const found: AuditRecord[] = [];
    for (const change of this.#cached.toReversed()) {
      if (change.number < before && isWanted(change) && found.push(change) === limit) break;
    }
    await this.#shard.tipDurable();
    return found;
  }

  #add(tx: Transaction, noted: Omit<AuditRecord, "number">): void {
    const [last] = tx.range(prefix, end, { reverse: true, limit: 1 });
    const number = last === undefined ? 1 : readKeyU48(last[0], prefix.length) + 1;
    const change = { ...noted, number };
    const value = encodeJsonRowValue(change);
    // Reserved space is used so that operator actions are audited even on a full disk.
    tx.useReserve(value.length + 64);
    tx.put(prefix + encodeKeyU48(number), value);
    const oldest = number % TRIM_STEP === 0 ? number - AUDIT_ENTRIES_MAX + TRIM_STEP : 0;
    if (oldest > 0) tx.deleteRange(prefix, prefix + encodeKeyU48(oldest));
    tx.onApplied(() => {
      this.#cached?.push(change);
      if (oldest > 0) this.#cached = this.#cached?.filter((each) => each.number >= oldest);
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
    return count > AUDIT_REPEATS_MAX;
  }
}

const end = keyAfterPrefix(prefix);

function truncate(text: string): string {
  if (text.length <= TEXT_CHARACTERS_MAX) return text;
  return `${text.slice(0, TEXT_CHARACTERS_MAX).toWellFormed()}…`;
}
