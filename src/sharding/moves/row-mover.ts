/**
 * Copies the rows of a model from one shard to another while clients use them. Every shard has one
 * RowMover per model, and can be a source and a target.
 *
 *   begin()       the target removes the remains of earlier copies; the source follows its log
 *   pull()        the target stores the next batch of rows, or *piece* (row-sender.ts)
 *   final pull()  once client calls are paused or rejected: the source stops at its last write
 *   end()         both forget the copy; the rows have their new owner, or the move was given up
 *
 * Progress is only in memory: after a restart, a lost link or any error the copy begins again.
 */
import type { CronosError } from "../../base/errors.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { executeWithoutQuotas } from "../links/local-shard.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import { applyCopiedRowBatch, RowSender } from "./row-sender.ts";
import type { CopyProgress, MovingRowSelection, CopiedRowBatch } from "./row-sender.ts";

/**
 * Describes to RowMover how a data model's rows move. `What` selects the data to move. `State` is
 * extra data that is sent with each batch of rows.
 */
export interface RowMoveAdapter<What, State> {
  /** The name of the model's service on the links between processes. */
  readonly name: string;
  readonly interrupted: () => CronosError;
  /** Selects the rows to send to `target`. Called on the source. */
  rowsOf(what: What, target: number): MovingRowSelection;
  stateOf(what: What): State;
  /** Resolves when the rows cannot change any more, and their last change is durable. */
  lastWrite(what: What): Promise<void>;
  /**
   * Stores a batch of copied rows on the target shard, if they must be transformed, in as many
   * operations as it needs. By default they are stored unchanged, in one operation.
   */
  apply?(piece: CopiedRowBatch, copy: IncomingRowTransfer<What>, write: CopyWrite): Promise<void>;
  /**
   * Stores the source's result of stateOf() on the target shard, in the same operation as the batch
   * of rows that it came with. It is not used together with apply().
   */
  store?(tx: Transaction, state: State): void;
  /**
   * Updates the data model's in-memory state on the target shard, once a batch of copied rows is
   * durable.
   */
  rebuild?(piece: CopiedRowBatch, state: State): void;
}

/** Runs an operation of a copy. It resolves once the operation is applied, and not yet durable. */
export type CopyWrite = <T>(operation: (tx: Transaction) => T) => Promise<T>;

/** The target's state of a copy in progress. */
export interface IncomingRowTransfer<What> {
  readonly source: number;
  readonly what: What;
  /**
   * The promise of the transfer's latest step. The next step waits for it, because batches of rows
   * must be stored in order.
   */
  lastStep: Promise<unknown>;
}

interface PullOptions {
  readonly isFinal: boolean;
  /** Throws if the copy is not wanted any more. */
  readonly check?: () => void;
}

/** The source's state of a copy in progress. */
interface OutgoingCopy<What> {
  readonly what: What;
  readonly sender: RowSender;
  lastIndex?: number;
}

interface Calls<What, State> {
  begin(what: What): void;
  piece(isFinal: boolean): { readonly piece: CopiedRowBatch; readonly state: State };
}

type Dependencies = Pick<LocalShardServices, "shard" | "links">;

export class RowMover<What, State> {
  readonly #shard: Dependencies["shard"];
  readonly #model: RowMoveAdapter<What, State>;
  readonly #service: ShardRpcClient<Calls<What, State>>;
  /** The copies that this shard is sending, by target shard. */
  readonly #outgoing = new Map<number, OutgoingCopy<What>>();
  /** The copies that this shard is receiving, by source shard. */
  readonly #incoming = new Map<number, IncomingRowTransfer<What>>();

  constructor({ shard, links }: Dependencies, model: RowMoveAdapter<What, State>) {
    this.#shard = shard;
    this.#model = model;
    this.#service = links.offer<Calls<What, State>>(model.name, {
      begin: (target, what) => {
        this.#stopSending(target);
        const sender = new RowSender(shard, model.rowsOf(what, target));
        this.#outgoing.set(target, { what, sender });
      },
      piece: (target, isFinal) => this.#piece(target, isFinal),
    });
    links.onDown((other) => this.#stopSending(other));
  }

  /** Returns the unfinished transfer of rows from shard `source`, if there is one. */
  copyFrom(source: number): IncomingRowTransfer<What> | undefined {
    return this.#incoming.get(source);
  }

  /**
   * Starts a copy, replacing any earlier copy from the same source. `clear` removes leftover rows;
   * its `check` argument throws if the new copy has been cancelled.
   */
  async begin(
    source: number,
    what: What,
    clear: (check: () => void) => Promise<void>,
  ): Promise<IncomingRowTransfer<What>> {
    const copy = { source, what, lastStep: Promise.resolve() };
    this.#incoming.set(source, copy);
    await this.#step(copy, async (check) => {
      await clear(check);
      check();
      await this.#service.call(source, "begin", what);
    });
    return copy;
  }

  /**
   * Fetches the next batch of rows from the source shard and stores it. Resolves with the copy's
   * progress once the batch is durable.
   */
  pull(
    copy: IncomingRowTransfer<What>,
    options: PullOptions,
  ): Promise<CopyProgress & { readonly state: State }> {
    return this.#step(copy, async (check) => {
      options.check?.();
      const { piece, state } = await this.#service.call(copy.source, "piece", options.isFinal);
      const durable: Promise<unknown>[] = [];
      const write: CopyWrite = (operation) =>
        new Promise((resolve, reject) => {
          const done = executeWithoutQuotas(this.#shard, (tx) => {
            check();
            options.check?.();
            const result = operation(tx);
            tx.onApplied(() => resolve(result));
            return result;
          });
          done.then(resolve, reject);
          durable.push(done);
        });
      await (this.#model.apply?.(piece, copy, write) ??
        write((tx) => {
          applyCopiedRowBatch(tx, piece);
          this.#model.store?.(tx, state);
        }));
      await Promise.all(durable);
      this.#model.rebuild?.(piece, state);
      return { isScanned: piece.isScanned, isLast: piece.isLast, isOutrun: piece.isOutrun, state };
    });
  }

  /** Ends all copies from and to this shard. */
  end(): void {
    this.#incoming.clear();
    for (const target of this.#outgoing.keys()) this.#stopSending(target);
  }

  #step<T>(copy: IncomingRowTransfer<What>, work: (check: () => void) => Promise<T>): Promise<T> {
    const isCurrent = (): boolean => this.#incoming.get(copy.source) === copy;
    const check = (): void => {
      if (!isCurrent()) throw this.#model.interrupted();
    };
    const done = copy.lastStep.then(() => {
      check();
      return work(check);
    });
    // Abandon the transfer after an error, because a batch of rows may have been lost, and the
    // source does not send one twice.
    copy.lastStep = done.catch(() => isCurrent() && this.#incoming.delete(copy.source));
    return done;
  }

  async #piece(target: number, isFinal: boolean): Promise<{ piece: CopiedRowBatch; state: State }> {
    const outgoing = this.#outgoing.get(target);
    if (outgoing === undefined) throw this.#model.interrupted();
    if (isFinal && outgoing.lastIndex === undefined) {
      await this.#model.lastWrite(outgoing.what);
      outgoing.lastIndex = this.#shard.durableIndex;
    }
    const piece = await outgoing.sender.next(outgoing.lastIndex ?? this.#shard.durableIndex);
    // Fail if the transfer was ended or replaced meanwhile, because this shard may have dropped the
    // rows since.
    if (this.#outgoing.get(target) !== outgoing) throw this.#model.interrupted();
    return { piece, state: this.#model.stateOf(outgoing.what) };
  }

  #stopSending(target: number): void {
    this.#outgoing.get(target)?.sender.close();
    this.#outgoing.delete(target);
  }
}
