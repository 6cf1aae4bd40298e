/**
 * Implements the source and target sides of a history's move. A log only grows at its end, so the
 * target pulls until it has caught up, fences the source, pulls the rest, and writes its own head.
 * Each step can be repeated after a restart of either side.
 *
 * Writes wait between the fence and the new head, and their log records delay later ones. So
 * nothing in between may wait until a shard's tip is durable.
 */
import type { Key } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { nextChangeNumber } from "../../models/documents/changes.ts";
import {
  readHistoryPiece,
  readHistoryState,
  writeHistoryPiece,
} from "../../models/documents/history-copy.ts";
import type { HistoryPiece } from "../../models/documents/history-copy.ts";
import {
  deleteHistory,
  historyMovedError,
  putHistoryHead,
  readHistoryHead,
} from "../../models/documents/namespace-histories.ts";
import type { HistoryPlacement } from "../../models/documents/namespace-histories.ts";
import { historyRows } from "../../models/documents/rows.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { withoutQuotas } from "../links/local-shard.ts";
import type { BucketShardDependencies } from "./bucket-shard-server.ts";
import type { ChangeHistoryStarter } from "./change-history-starter.ts";
import type { HistoryOutboxes } from "./history-outboxes.ts";

interface FencedHistory {
  readonly firstOwnNumber: number;
  readonly state: readonly (readonly [Key, Buffer])[];
}

export interface HistoryCopyCalls {
  /** Empties all outboxes, or only that of the shared log if a history is leaving that log. */
  flush(move?: HistoryPlacement): void;
  /** Runs the move on its target, and replies when the history is durable there. */
  adopt(move: HistoryPlacement): void;
  read(move: HistoryPlacement, from: number, isFenced: boolean): HistoryPiece;
  fence(move: HistoryPlacement): FencedHistory;
}

type Host = BucketShardDependencies & {
  readonly outboxes: HistoryOutboxes;
  readonly starter: ChangeHistoryStarter;
};

export class HistoryCopier {
  readonly service: ShardRpcClient<HistoryCopyCalls>;
  /** Set during the operation that writes a fence. See CrossShardHooks.copying(). */
  onLogged: (() => Promise<void>) | undefined;
  readonly #host: Host;
  readonly #adoptions = new Map<number, Promise<void>>();

  constructor(host: Host) {
    const { links, shard, outboxes } = (this.#host = host);
    this.service = links.offer<HistoryCopyCalls>("history moves", {
      flush: async (_from, move) => {
        if (move !== undefined) this.#check(move);
        await shard.tipDurable();
        await (move === undefined ? outboxes.flush() : outboxes.shared.send());
      },
      adopt: (_from, move) =>
        getOrCreate(this.#adoptions, move.id, () =>
          this.#adopt(move).finally(() => this.#adoptions.delete(move.id)),
        ),
      read: (...[, move, from, isFenced]) => {
        this.#check(move);
        return readHistoryPiece(isFenced ? shard.tip : shard.durable, move, from);
      },
      fence: (_from, move) => this.#fence(move),
    });
  }

  async #adopt(move: HistoryPlacement): Promise<void> {
    const { shard, log, parts } = this.#host;
    const { id } = move;
    this.#check(move);
    if (readHistoryHead(shard.tip, id)?.isFenced !== false) {
      this.#write(move, (tx) => deleteHistory(tx, id));
      while (!this.#store(move, await this.#read(move, false))) await shard.backpressure();
      const { firstOwnNumber, state } = await this.service.call(move.shard, "fence", move);
      while (!this.#store(move, await this.#read(move, true)));
      this.#write(move, (tx) => {
        for (const [key, row] of state) tx.put(key, row);
        const next = nextChangeNumber(tx, historyRows(id).log);
        putHistoryHead(tx, id, { isFenced: false, firstOwnNumber: firstOwnNumber || next });
        tx.onDurable(() => parts.changes.onStored());
      });
      this.#host.outboxes.drainLocally(move.namespace);
    }
    await shard.tipDurable();
    await log.sync();
  }

  async #read(move: HistoryPlacement, isFenced: boolean) {
    const from = nextChangeNumber(this.#host.shard.tip, historyRows(move.id).log);
    return { from, ...(await this.service.call(move.shard, "read", move, from, isFenced)) };
  }

  /** Returns whether the copy has caught up. */
  #store(move: HistoryPlacement, piece: HistoryPiece & { readonly from: number }): boolean {
    this.#write(move, (tx) => {
      // A failed append may have undone earlier steps.
      const isUndone = nextChangeNumber(tx, historyRows(move.id).log) !== piece.from;
      if (isUndone) throw historyMovedError(move.namespace);
      writeHistoryPiece(tx, move.id, piece);
    });
    return piece.isLast;
  }

  async #fence(move: HistoryPlacement): Promise<FencedHistory> {
    const { shard, log, parts, starter } = this.#host;
    const head = readHistoryHead(shard.tip, move.id);
    if (head === undefined || starter.isStarting(move.namespace))
      throw historyMovedError(move.namespace);
    await new Promise<void>((resolve, reject) => {
      this.onLogged = async () => resolve();
      try {
        this.#write(move, (tx) => putHistoryHead(tx, move.id, { ...head, isFenced: true }));
      } finally {
        this.onLogged = undefined;
      }
      shard.tipDurable().catch(reject);
    });
    await log.sync();
    parts.signal.wakeAll();
    return { firstOwnNumber: head.firstOwnNumber, state: readHistoryState(shard.tip, move) };
  }

  #write(move: HistoryPlacement, operation: (tx: Transaction) => void): void {
    const { shard } = this.#host;
    this.#check(move);
    withoutQuotas(shard, () => shard.run(operation));
  }

  /** Throws unless this shard's copy of the placements has the move. */
  #check({ id, namespace, shard, to }: HistoryPlacement): void {
    const known = this.#host.parts.changes.histories.of(namespace);
    if (known?.id !== id || known.shard !== shard || known.to !== to)
      throw historyMovedError(namespace);
  }
}
