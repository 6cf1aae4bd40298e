/**
 * A batch collects the operations that will become one log record. It exists from its first
 * operation until the record is durable or lost.
 *
 *   open ──seal──▶ sealed ──its append and all earlier ones succeed──▶ durable
 *     └──────────────┴──────its append or an earlier one fails───────▶ lost
 *
 * Sessions and transactions keep their last batch for as long as they are idle. So a batch that is
 * durable or lost keeps only its outcome, and refers to no memtable, record buffer or hook.
 */
import { must } from "../base/assert.ts";
import type { CronosError } from "../base/errors.ts";
import type { LogIndex } from "../base/ids.ts";
import type { MutationArena } from "../log/mutation-arena.ts";
import type { StoreSavepoint } from "../store/store.ts";
import type { BatchTraceSpans } from "./batch-spans.ts";

/**
 * The log position and the time that a batch is assigned when it is sealed, that is, closed to
 * further operations.
 */
export interface SealedBatchPosition {
  readonly index: LogIndex;
  readonly time: number;
  /** The state of the store directly after this batch. */
  readonly mark: StoreSavepoint;
}

/** Writes that may not be durable yet. A caller that made or read them waits for the outcome. */
export interface PendingWrites {
  readonly state: "pending" | "durable" | "lost";
  /** Resolves when the writes are durable, and rejects if they are lost. */
  readonly settled: Promise<void>;
  /**
   * Adds hooks that run when the writes are durable, after the hooks of their operations. The state
   * must still be "pending".
   */
  addHooks(hooks: readonly (() => void)[]): void;
}

export class GroupCommitBatch implements PendingWrites {
  state: PendingWrites["state"] = "pending";
  /** Resolves when the batch is durable, and rejects if a failed log append discards it. */
  readonly settled: Promise<void>;
  /** The number of operations that wrote to this batch. */
  operations = 0;
  seal: SealedBatchPosition | undefined;
  /** The result of this batch's append, which may arrive before the results of earlier batches. */
  appended: "durable" | CronosError | undefined;
  /** The trace spans of the requests that wait for this batch, if any of them are being traced. */
  spans: BatchTraceSpans | undefined;
  /**
   * Functions that copy the batch's changes to other shards (see CrossShardHooks.copying()). They
   * never reject.
   */
  copies: Set<() => Promise<void>> | undefined;
  #arena: MutationArena | undefined;
  readonly #hooks: (() => void)[] = [];
  #resolve!: () => void;
  #reject!: (error: unknown) => void;

  constructor(arena: MutationArena) {
    this.#arena = arena;
    this.settled = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    // Suppress the unhandled rejection, which would end the process if no caller is waiting.
    // Callers of execute() still receive the error.
    this.settled.catch(() => {});
  }

  /** The encoded mutations. The state must still be "pending". */
  get arena(): MutationArena {
    return must(this.#arena);
  }

  get empty(): boolean {
    return this.operations === 0;
  }

  addHooks(hooks: readonly (() => void)[]): void {
    for (const hook of hooks) this.#hooks.push(hook);
  }

  /** Runs the hooks in the order of their operations, then resolves `settled`. */
  becomeDurable(): void {
    this.state = "durable";
    this.#endSpans();
    this.#resolve();
    for (const hook of this.#hooks) hook();
    this.#dropContents();
  }

  becomeLost(error: CronosError): void {
    this.state = "lost";
    this.#endSpans(error.code);
    this.#reject(error);
    this.#dropContents();
  }

  #dropContents(): void {
    this.#arena = undefined;
    this.seal = undefined;
    this.copies = undefined;
    this.#hooks.length = 0;
  }

  #endSpans(errorType?: string): void {
    const { spans, seal, operations } = this;
    if (spans === undefined) return;
    this.spans = undefined;
    const attributes = { "cronosdb.log.index": seal?.index, "cronosdb.log.operations": operations };
    spans.end(attributes, errorType);
  }
}
