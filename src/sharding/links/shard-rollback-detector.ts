/**
 * Detects a shard whose directory was replaced by an older copy. When a link comes up, and at a
 * clean shutdown, shards report the durable ends of their logs to each other, and store the
 * reports. A link is refused if a shard's log ends before the position that the other shard has
 * stored for it.
 *
 * A restored backup passes this check: if it contains a stored position, it also contains the other
 * shard's log up to that position.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { encodeKeyU8 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { LinkHandshake, ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { encodeJsonRowValue, decodeJsonRowValue } from "../../models/events/topics/rows.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { databaseId } from "../../engine/common/database-id.ts";
import type { LocalShardServices } from "./local-shard.ts";
import { shardLogEndKeyPrefix, readShardIdentity } from "../../engine/layout/rows.ts";
import type { ShardIdentity } from "../../engine/layout/rows.ts";

/**
 * How long a shutdown waits for the other processes to confirm that they have received this shard's
 * last log index.
 */
const REPORT_MS_MAX = 2_000;

interface LogEnd {
  /**
   * The time at which the shard was created, or at which a repair accepted its data loss. Log
   * positions that were reported with an earlier `since` are obsolete.
   */
  readonly since: number;
  readonly index: number;
}

export interface RollbackDetectionState extends Pick<LogEnd, "since"> {
  /**
   * The peer that found this shard to be an older copy, and this shard's last log index at that
   * time. The index is stored because every start appends records, so the log could eventually grow
   * long enough to pass the check.
   */
  readonly refused?: readonly [by: number, index: number];
}

interface Greeting {
  /** `identity` and `own` are undefined while the shard is being created. */
  readonly identity: ShardIdentity | undefined;
  readonly own: LogEnd | undefined;
  readonly yours: LogEnd | undefined;
  readonly isRefused: boolean;
}

interface Calls {
  ended(end: LogEnd): void;
}

export class ShardRollbackDetector implements LinkHandshake {
  /**
   * Rejects when the directory of this shard or of a peer turns out to have been replaced by an
   * older copy. It never resolves.
   */
  readonly failed: Promise<never>;
  /** The error that is set if this shard's own directory was replaced by an older copy. */
  refusal: CronosError | undefined;
  readonly #own: LocalShardServices;
  readonly #service: ShardRpcClient<Calls>;
  readonly #warned = new Set<string>();
  /** The last synced log index, which is what this process reports to the other shards. */
  #index = 0;
  #fail: (error: CronosError) => void = () => {};

  constructor(own: LocalShardServices) {
    this.#own = own;
    this.failed = new Promise((_, reject) => (this.#fail = reject));
    this.failed.catch(() => {});
    this.#service = own.links.offer<Calls>("ends", {
      ended: (from, end) => this.#store(shardLogEndKeyPrefix + encodeKeyU8(from), end),
    });
    own.links.handshake = this;
  }

  /**
   * Syncs the log and records its end. Must be called before the links open and before the end is
   * reported.
   */
  async sync(): Promise<void> {
    const { durableIndex } = this.#own.shard;
    // Sync before reporting the position, because with fsync-mode periodic a power loss could undo
    // it.
    await this.#own.log.sync().catch(() => {});
    this.#index = durableIndex;
  }

  /**
   * Reports the log's end to the other shards at a clean shutdown. Failures are ignored, because
   * the next start reports it again.
   */
  async reportEnd(): Promise<void> {
    const { links, clock } = this.#own;
    await this.sync();
    const calls = links.others.map(async (other) => {
      const end = this.#endFor(other);
      if (end !== undefined) await this.#service.call(other, "ended", end);
    });
    await awaitWithTimeout(clock, REPORT_MS_MAX, Promise.allSettled(calls));
  }

  greeting(other: number): Greeting {
    const isRefused = this.refusal !== undefined;
    const ends = { own: this.#endFor(other), yours: this.#storedEndOf(other) };
    return { ...ends, identity: this.#identity, isRefused };
  }

  admits(other: number, greeting: unknown): boolean {
    const { links, shard } = this.#own;
    const { identity, own: theirs, yours, isRefused } = greeting as Greeting;
    // Skip the check if a directory belongs to another shard or database, because its stored
    // positions refer to other logs. meta-row-replicator.ts refuses such a shard.
    if (haveIdentityMismatch([links.own, this.#identity], [other, identity])) return true;
    const own = this.#endFor(other);
    const storedEnd = this.#storedEndOf(other);
    if (own !== undefined && yours !== undefined && isBefore(own, yours)) {
      return this.#refuseSelf(olderCopy([links.own, own], [other, yours]), other, own);
    }
    if (theirs !== undefined && storedEnd !== undefined && isBefore(theirs, storedEnd)) {
      const error = olderCopy([other, theirs], [links.own, storedEnd]);
      this.#warn(error);
      this.#fail(error);
      return false;
    }
    if (isRefused || this.refusal !== undefined) return false;
    // A new shard may reuse the number of a removed one, whose log position the peer still stores.
    // Choose a later creation time than the stored one, so that the peer discards that position.
    const since = own?.since ?? Math.max(shard.now, (yours?.since ?? 0) + 1);
    if (own === undefined || readRollbackDetectionState(shard.tip).refused?.[0] === other) {
      void this.#store(shardLogEndKeyPrefix, { since });
    }
    if (theirs !== undefined && (storedEnd === undefined || isBefore(storedEnd, theirs))) {
      void this.#store(shardLogEndKeyPrefix + encodeKeyU8(other), theirs);
    }
    return true;
  }

  #refuseSelf(error: CronosError, by: number, { since, index }: LogEnd): false {
    if (this.refusal !== undefined) return false;
    const { links } = this.#own;
    this.refusal = error;
    this.#warn(error);
    for (const other of links.others) links.drop(other);
    void this.#store(shardLogEndKeyPrefix, { since, refused: [by, index] }).then(() =>
      this.#fail(error),
    );
    return false;
  }

  #warn({ message }: CronosError): void {
    if (!this.#warned.has(message)) this.#own.warn(message);
    this.#warned.add(message);
  }

  get #identity(): ShardIdentity | undefined {
    const { links, shard } = this.#own;
    if (links.own !== META_SHARD) return readShardIdentity(shard.tip);
    return { database: must(databaseId(shard.tip)), shard: META_SHARD };
  }

  #endFor(other: number): LogEnd | undefined {
    if (this.#identity === undefined) return undefined;
    const { since, refused } = readRollbackDetectionState(this.#own.shard.tip);
    return { since, index: refused?.[0] === other ? refused[1] : this.#index };
  }

  #storedEndOf(other: number): LogEnd | undefined {
    const row = this.#own.shard.tip.get(shardLogEndKeyPrefix + encodeKeyU8(other));
    return row && decodeJsonRowValue<LogEnd>(row);
  }

  /**
   * Writes a row in this tick, so that it precedes any write from a shard that has just connected.
   * Resolves when the row is durable or the write has failed.
   */
  async #store(key: Key, value: LogEnd | RollbackDetectionState): Promise<void> {
    const { shard } = this.#own;
    try {
      shard.run((tx) => {
        tx.useReserve();
        tx.put(key, encodeJsonRowValue(value));
      });
      await shard.tipDurable();
    } catch {
      // Ignore the failure. A shard that cannot write reports that elsewhere, and must still serve
      // reads.
    }
  }
}

export function readRollbackDetectionState(view: ReadView): RollbackDetectionState {
  const row = view.get(shardLogEndKeyPrefix);
  return row === undefined ? { since: 0 } : decodeJsonRowValue<RollbackDetectionState>(row);
}

/** Makes the other shards accept this shard's log as it is, even if it has lost records. */
export function acceptRolledBackLog(tx: Transaction): void {
  tx.put(
    shardLogEndKeyPrefix,
    encodeJsonRowValue({ since: Math.max(tx.now, readRollbackDetectionState(tx).since + 1) }),
  );
}

function haveIdentityMismatch(
  ...both: (readonly [place: number, ShardIdentity | undefined])[]
): boolean {
  const databases = new Set(both.flatMap(([, identity]) => identity?.database ?? []));
  return databases.size > 1 || both.some(([place, own]) => (own?.shard ?? place) !== place);
}

function isBefore(a: LogEnd, b: LogEnd): boolean {
  return a.since === b.since ? a.index < b.index : a.since < b.since;
}

type ShardLogEnd = readonly [shard: number, end: LogEnd];

function olderCopy([shard, end]: ShardLogEnd, [other, heard]: ShardLogEnd): CronosError {
  const state =
    end.since === heard.since
      ? `its log ends at record ${end.index}, but shard ${other} has seen record ${heard.index}`
      : `shard ${other} has seen a copy that was created or repaired later`;
  const location = shard === META_SHARD ? "the data directory" : `shards/${shard}`;
  const advice =
    `Put the newest copy back, or restore a backup; \`cronosdb repair --yes\` on ${location} ` +
    "accepts the loss";
  return new CronosError("CORRUPTION", `Shard ${shard} is an older copy: ${state}. ${advice}`);
}
