/**
 * Lets a transaction that keeps conflicting reserve the runs whose replies it has predicted
 * (shard/row-reservations.ts). A worker or timer that would change the status of such a run waits
 * for the transaction. Other steps, other runs and all jobs continue.
 */
import { RowsLockedError } from "../../../shard/cross-shard-hooks.ts";
import type { InteractiveTransaction } from "../../../shard/interactive.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { topicRef } from "../messages/topic-ref.ts";
import type { TopicRef } from "../messages/topic-ref.ts";
import { readJsonRow } from "../results/batch-rows.ts";
import type { CrossShardOutbox } from "../results/outbox.ts";
import type { RunCommand } from "../run-data/run-requests.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { runRowKey } from "./run-keys.ts";
import { changesStatus } from "./run-status.ts";

export interface ReservedRunsDependencies {
  readonly shard: Shard;
  readonly catalog: TopicCatalog;
  readonly results: { readonly outbox: Pick<CrossShardOutbox, "linked"> };
}

export class ReservedRuns {
  readonly #deps: ReservedRunsDependencies;

  constructor(deps: ReservedRunsDependencies) {
    this.#deps = deps;
  }

  /** Must be called for each command that a transaction defers to its commit on this shard. */
  note(transaction: InteractiveTransaction, namespaceId: number, command: RunCommand): void {
    const { topic: name, id } = command.request;
    if (command.expected === undefined || id === undefined) return;
    const topic = this.#deps.catalog.find(topicRef(namespaceId, name));
    if (topic !== undefined) transaction.addCondition(runRowKey(topic.id, id));
  }

  /**
   * Throws RowsLockedError if the operation has changed the status of a reserved run. An operation on
   * the topic calls this at its end, unless waiting would let its client's later calls overtake it.
   */
  respect(tx: Transaction, ref: TopicRef): void {
    const { shard, catalog, results } = this.#deps;
    const reserved = shard.whenConditionsFree((row) =>
      changesStatus(readJsonRow(shard.tip, row), readJsonRow(tx, row)),
    );
    if (reserved === undefined) return;
    throw new RowsLockedError(async (run) => {
      await reserved;
      // The reservation ends when the transaction is prepared, which is before it has been applied.
      const topic = catalog.find(ref);
      if (topic !== undefined) await results.outbox.linked?.whenTopicFree(topic.id);
      return run();
    });
  }
}
