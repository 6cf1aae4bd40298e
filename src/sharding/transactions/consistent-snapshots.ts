/**
 * Gives transactions a consistent snapshot of several shards, so that they never see half of another
 * transaction, and need no validation if they only read. For each set of shards, the lowest one runs
 * one round at a time, for all transactions that are waiting:
 *
 *   1. Each shard takes a snapshot, and delays the acknowledgement of later writes.
 *   2. When all shards have done so, the delay ends. So no snapshot contains an effect of a write
 *      that another snapshot lacks. The delay overlaps with the writes' sync to disk.
 *   3. If a transaction is prepared in one snapshot, and committed in the snapshot of its
 *      commit-point shard, its writes are added to the first. They are valid there, because it
 *      holds its rows until it finishes.
 */
import { must } from "../../base/assert.ts";
import { getOrCreate, pushToMapList } from "../../base/maps.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import type { Steps } from "../../base/steps.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import { META_SHARD, SHARDS_MAX } from "../../cluster/slot-map.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import { commitDecisionPrefix, preparedTransactionPrefix } from "../../engine/layout/rows.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import { isInternalError } from "../../shard/operation.ts";
import { WriteOverlay } from "../../shard/write-overlay.ts";
import { abortReasonProcessDown, transactionAbortedError } from "../links/local-shard.ts";
import type { TransactionBranchDependencies } from "./branch.ts";
import {
  applyPreparedCounts,
  decodePreparedWrites,
  DryRunExecutor,
  readPreparedTransactionHeader,
} from "./prepared-writes.ts";

/**
 * The longest time for which a shard delays acknowledging writes while it waits for the other
 * shards to take their snapshots, in each successive attempt.
 */
const DELAYS_MS = [100, 400, 1_600];
/**
 * All shards must take their snapshots within this fraction of the time for which they delay
 * acknowledging writes (`DELAYS_MS`). It is below 1 because clocks run at slightly different rates.
 */
const USABLE_PART = 0.9;

type InDoubt = readonly [id: string, decider: number];
/** The transactions that are prepared in each shard's snapshot. */
type Taken = ReadonlyMap<number, readonly InDoubt[]>;

interface Calls {
  /**
   * Includes a transaction the next time that the receiver has these shards, or else all, take
   * snapshots. Returns the shards on which it got the consistent snapshot.
   */
  join(id: string, shards?: readonly number[]): readonly number[];
  take(round: number, ids: readonly string[], delayMs: number): readonly InDoubt[];
  /** Release 0.2.0 runs one round at a time, and names none. */
  resume(round?: number): void;
  /** Returns the subset of `ids` that are committed in this shard's snapshot. */
  committed(round: number, ids: readonly string[]): readonly string[];
  add(round: number, ids: readonly string[]): void;
  end(round: number): void;
}

/** One shard's state in a round of taking snapshots on all shards. */
interface Part {
  /** The shard that runs the round. */
  readonly arranger: number;
  /**
   * A separate snapshot of the same state that the transactions in `members` got. It stays readable
   * after they end.
   */
  readonly state: InteractiveTransaction;
  readonly members: readonly InteractiveTransaction[];
}

/** The rounds of one set of shards. */
interface Queue {
  next: { readonly ids: string[]; readonly shards: Promise<readonly number[]> } | undefined;
  taking: Promise<unknown>;
}

interface Delay {
  readonly over: Promise<void>;
  end(): void;
}

type Host = Pick<TransactionBranchDependencies, "shard" | "links" | "clock" | "open" | "prepared">;

export class CrossShardSnapshotService {
  /**
   * Delays the acknowledgement of writes until all shards have taken their snapshots. It is
   * undefined at other times. See CrossShardHooks.copying().
   */
  delay: (() => Promise<void>) | undefined;
  readonly #host: Host;
  readonly #service: ShardRpcClient<Calls>;
  readonly #parts = new Map<number, Part>();
  readonly #trials = new DryRunExecutor();
  readonly #delays = new Map<number, Delay>();
  readonly #queues = new Map<string, Queue>();
  #lastRound = 0;

  constructor(host: Host) {
    this.#host = host;
    this.#service = host.links.offer<Calls>("snapshots", {
      join: (_from, id, shards) => this.#join(id, shards),
      take: (...[arranger, round, ids, delayMs]) => this.#take(round, ids, { arranger, delayMs }),
      resume: (_from, round) => {
        for (const [each, delay] of this.#delays) if (each === (round ?? each)) delay.end();
      },
      committed: (_from, round, ids) => this.#committed(round, ids),
      add: (_from, round, ids) => runInSlices(this.#addInSteps(round, ids), host.clock),
      end: (_from, round) => this.#end(round),
    });
    host.links.onDown((shard) => {
      // If the link to an arranger is lost, release the snapshots taken for it, but keep
      // delaying write acknowledgements until the timeout. The arranger may not have noticed the
      // loss, and may still rely on that delay.
      for (const [round, { arranger }] of this.#parts) if (arranger === shard) this.#end(round);
    });
  }

  /**
   * Gives a consistent snapshot to a transaction that has begun on `shards` and has not read yet.
   * Returns them, or none if one is down or too slow. Unless `isSelective`, all shards take part.
   */
  async align(id: string, shards: readonly number[], isSelective: boolean) {
    const arranger = isSelective ? Math.min(...shards) : META_SHARD;
    const joined = this.#service.call(arranger, "join", id, isSelective ? shards : undefined);
    const aligned = await joined.catch(noShards);
    return shards.every((shard) => aligned.includes(shard)) ? shards : [];
  }

  #join(id: string, wanted: readonly number[] | undefined): Promise<readonly number[]> {
    const name = String(wanted);
    const queue = getOrCreate(this.#queues, name, (): Queue => {
      return { next: undefined, taking: Promise.resolve() };
    });
    if (queue.next === undefined) {
      const ids: string[] = [];
      const round = ++this.#lastRound * SHARDS_MAX + this.#host.links.own;
      const asked = new Set<number>();
      const taken = queue.taking.then(() => {
        queue.next = undefined;
        for (const shard of wanted ?? [META_SHARD, ...this.#host.links.others]) asked.add(shard);
        return this.#takeAll(round, ids, asked);
      });
      const forget = (): void => void (queue.next === undefined && this.#queues.delete(name));
      queue.taking = taken.then(forget, forget);
      const shards = taken
        .then((each) => this.#complete(round, each))
        .finally(() => {
          for (const shard of asked) this.#service.notify(shard, "end", round);
        });
      queue.next = { ids, shards };
    }
    queue.next.ids.push(id);
    return queue.next.shards;
  }

  /** Adds to `shards` the commit-point shards of the transactions that are prepared on them. */
  async #takeAll(round: number, ids: readonly string[], shards: Set<number>): Promise<Taken> {
    const { clock } = this.#host;
    const needed = new Set(shards);
    for (let attempt = 0; attempt < DELAYS_MS.length;) {
      const delayMs = must(DELAYS_MS[attempt]);
      const start = clock.monotonic();
      const taken = new Map<number, readonly InDoubt[]>();
      const take = async (shard: number): Promise<void> => {
        const call = this.#service.call(
          shard,
          "take",
          round,
          needed.has(shard) ? ids : [],
          delayMs,
        );
        // A transaction must not wait for long for a shard that it does not use.
        const inDoubt = await (needed.has(shard) ? call : awaitWithTimeout(clock, delayMs, call));
        if (inDoubt !== undefined) taken.set(shard, inDoubt);
      };
      await allSettledOrThrow(Array.from(shards, (shard) => take(shard).catch(noShards)));
      for (const shard of shards) this.#service.notify(shard, "resume", round);
      const { size } = shards;
      for (const [, decider] of [...taken.values()].flat()) shards.add(decider);
      if (clock.monotonic() - start >= USABLE_PART * delayMs) attempt++;
      else if (shards.size === size) return taken;
    }
    return new Map();
  }

  async #complete(round: number, taken: Taken): Promise<readonly number[]> {
    const byCommitPointShard = new Map<number, string[]>();
    for (const [id, decider] of [...taken.values()].flat())
      pushToMapList(byCommitPointShard, decider, id);
    if ([...byCommitPointShard.keys()].some((commitPointShard) => !taken.has(commitPointShard)))
      return [];
    const requests = Array.from(byCommitPointShard, ([decider, ids]) => {
      return this.#service.call(decider, "committed", round, ids);
    });
    const committed = new Set((await allSettledOrThrow(requests)).flat());
    const added = Array.from(taken, async ([shard, inDoubt]) => {
      const ids = inDoubt.flatMap(([id]) => (committed.has(id) ? id : []));
      if (ids.length > 0) await this.#service.call(shard, "add", round, ids);
    });
    await allSettledOrThrow(added);
    return [...taken.keys()];
  }

  #take(
    round: number,
    ids: readonly string[],
    { arranger, delayMs }: Readonly<Record<"arranger" | "delayMs", number>>,
  ): readonly InDoubt[] {
    const { shard, open, prepared } = this.#host;
    this.#end(round);
    const members = ids.flatMap((id) => open.get(id)?.renewSnapshot() ?? []);
    const state = shard.begin();
    state.snapshot.pin();
    this.#parts.set(round, { arranger, state, members });
    this.#beginDelay(round, delayMs);
    return prepared.deciders.filter(([id]) => !state.lacks(preparedTransactionPrefix + id));
  }

  #beginDelay(round: number, ms: number): void {
    this.#delays.get(round)?.end();
    let resolve = (): void => {};
    const over = new Promise<void>((own) => (resolve = own));
    const end = (): void => {
      timer.cancel();
      this.#delays.delete(round);
      this.#combineDelays();
      resolve();
    };
    const timer = this.#host.clock.after(ms, end);
    this.#delays.set(round, { over, end });
    this.#combineDelays();
  }

  /** A write waits only for the rounds that are in progress when it runs. */
  #combineDelays(): void {
    const all = Array.from(this.#delays.values(), ({ over }) => over);
    this.delay = all.length === 0 ? undefined : async () => void (await Promise.all(all));
  }

  async #committed(round: number, ids: readonly string[]): Promise<readonly string[]> {
    const { state } = this.#partOf(round);
    const { current } = this.#host.shard;
    const found = ids.filter((id) => !state.lacks(commitDecisionPrefix + id));
    // Wait until these commits are durable before reporting them. If a failed write undid them
    // here, readers on other shards would not learn of it.
    const isDurable = found.every((id) => current.get(commitDecisionPrefix + id) !== undefined);
    if (!isDurable) await state.pending?.settled;
    return found;
  }

  *#addInSteps(round: number, ids: readonly string[]): Steps<void> {
    const writes = new WriteOverlay();
    for (const id of ids) {
      // Copy the row, because a value from the store is valid only until the next pause.
      const row = Buffer.from(must(this.#partOf(round).state.get(preparedTransactionPrefix + id)));
      yield* decodePreparedWrites(row, writes);
      yield* writes.indexInSteps();
      const { state } = this.#partOf(round);
      const { operation } = this.#trials.run(state.now, writes.over(state), (tx) =>
        applyPreparedCounts(tx, readPreparedTransactionHeader(row)),
      );
      operation.peek(writes);
    }
    for (const member of this.#partOf(round).members) member.snapshot.extend(writes);
  }

  #partOf(round: number): Part {
    const part = this.#parts.get(round);
    if (part === undefined) throw transactionAbortedError(abortReasonProcessDown);
    return part;
  }

  #end(round: number): void {
    this.#parts.get(round)?.state.rollback();
    this.#parts.delete(round);
  }
}

function noShards(error: unknown): readonly number[] {
  if (isInternalError(error)) throw error;
  return [];
}
