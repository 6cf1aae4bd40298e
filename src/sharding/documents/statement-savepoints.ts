/**
 * Undoes a failed statement of a transaction on all shards that it has written to, so that the
 * transaction can continue. Each shard starts a savepoint at the statement's first call, and keeps
 * it until the next statement, so a statement that succeeds needs no further message.
 */
import { must } from "../../base/assert.ts";
import { toCronosError } from "../../base/errors.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import type { InteractiveTransaction, MultiStepSavepoint } from "../../shard/interactive.ts";
import type { TransactionBranchAddress } from "../transactions/branches.ts";
import type { BucketShardCall } from "./bucket-shard-call.ts";
import type { DocumentShardDependencies } from "./document-shard-dependencies.ts";
import { decodeWireValue, encodeWireValue } from "./wire.ts";

/** A statement, as the process that runs it sees it. */
export interface CrossShardStatement {
  readonly id: string;
  /** The context for the statement's calls. */
  readonly context: SessionCallContext;
  /** The shards that have a savepoint. */
  readonly shards: Set<number>;
  /** The number of successful calls that the savepoints cover. */
  writes: number;
  canUndo: boolean;
}

/** Marks a call as a part of a statement. */
export interface StatementPart {
  readonly id: string;
  readonly isFirstOnShard: boolean;
}

interface Calls {
  /** Returns whether the statement was undone. */
  undo(address: TransactionBranchAddress, statement: { id: string; cause: unknown }): boolean;
}

export class StatementSavepoints {
  readonly #host: DocumentShardDependencies;
  readonly #service: ShardRpcClient<Calls>;
  readonly #statements = new WeakMap<SessionCallContext, CrossShardStatement>();
  readonly #latest = new WeakMap<
    InteractiveTransaction,
    { readonly id: string; readonly savepoint: MultiStepSavepoint }
  >();
  #count = 0;

  constructor(host: DocumentShardDependencies) {
    this.#host = host;
    this.#service = host.links.offer<Calls>("document statements", {
      undo: (_from, address, { id, cause }) => {
        const transaction = host.branches.transactionAt(address);
        const latest = this.#latest.get(transaction);
        if (latest?.id !== id) return false;
        this.#latest.delete(transaction);
        latest.savepoint.undo(decodeWireValue(cause));
        return transaction.endedBy === undefined;
      },
    });
  }

  begin(outer: SessionCallContext): CrossShardStatement {
    const id = `${this.#host.links.own}:${++this.#count}`;
    const context = outer.inTransaction(must(outer.transaction));
    const statement = { id, context, shards: new Set<number>(), writes: 0, canUndo: true };
    this.#statements.set(context, statement);
    return statement;
  }

  of(context: SessionCallContext): CrossShardStatement | undefined {
    return this.#statements.get(context);
  }

  /** Adds a write to the context's statement, if it has one. The call must be sent in this tick. */
  add(
    context: SessionCallContext,
    shard: number,
    call: BucketShardCall,
  ): StatementPart | undefined {
    const statement = this.of(context);
    if (statement === undefined) return undefined;
    statement.canUndo &&=
      staysOnShard(call) && this.#host.links.shardSupports(shard, "statementUndo");
    if (!statement.canUndo) return undefined;
    const isFirstOnShard = !statement.shards.has(shard);
    statement.shards.add(shard);
    return { id: statement.id, isFirstOnShard };
  }

  /** Returns the context in which this shard runs a part of a statement. */
  join(context: SessionCallContext, part: StatementPart | undefined): SessionCallContext {
    if (part === undefined) return context;
    const transaction = must(context.transaction);
    if (part.isFirstOnShard) {
      this.#latest.set(transaction, { id: part.id, savepoint: transaction.longSavepoint() });
    }
    // If a concurrent statement has replaced the savepoint, undo() will fail.
    const latest = this.#latest.get(transaction);
    return latest?.id === part.id ? context.inStatement(latest.savepoint) : context;
  }

  /** Returns false if any write may remain. The caller must then abort the transaction. */
  async undo(
    { id, context, shards, canUndo }: CrossShardStatement,
    cause: unknown,
  ): Promise<boolean> {
    if (!canUndo || context.transaction?.endedBy !== undefined) return false;
    const address = this.#host.branches.addressOf(context);
    if (address === undefined) return false;
    const failed = { id, cause: encodeWireValue(toCronosError(cause)) };
    const replies = await Promise.allSettled(
      [...shards].map(async (shard) => this.#service.call(shard, "undo", address, failed)),
    );
    return replies.every((reply) => reply.status === "fulfilled" && reply.value);
  }
}

/** A new document can take over change events from another shard (unique-ids.ts). */
function staysOnShard({ name, mode, request }: BucketShardCall): boolean {
  if (mode !== undefined || ("isUpsert" in request && request.isUpsert === true)) return false;
  return name === "update" || name === "delete" || name === "findAndModify";
}
