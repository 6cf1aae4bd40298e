/**
 * Handles a node that has applied records which the NATS log stream has lost. Its data may be the
 * only copy of acknowledged writes. While there is no other leader, the node leaves that data
 * untouched, so that the cluster can be rebuilt from it. Once another node leads, this node saves
 * its data in a separate directory and copies the cluster's current data.
 */
import { assert } from "../base/assert.ts";
import { CronosError } from "../base/errors.ts";
import type { ClusterMembers } from "./members.ts";
import type { ClusterNodeOptions } from "./node-options.ts";
import type { ReplicaDataManager } from "./replica-data-manager.ts";

const guide = "see Emergencies in docs/operations/cluster.md";

export class ReplicaDivergenceHandler {
  readonly #options: Pick<ClusterNodeOptions, "setAside" | "onError">;
  readonly #rows: ReplicaDataManager;
  readonly #members: ClusterMembers;
  #reported: string | undefined;

  constructor(options: ClusterNodeOptions, rows: ReplicaDataManager, members: ClusterMembers) {
    this.#options = options;
    this.#rows = rows;
    this.#members = members;
  }

  /**
   * Call this each time the node is found to have records that the log stream has lost. If another
   * node leads, it saves the local data in a separate directory, and marks the replica to be
   * replaced by a copy from another node.
   */
  async handle(cause: CronosError): Promise<void> {
    const rows = this.#rows;
    assert(!rows.isChecked, "Rows that have diverged must not be served");
    await rows.flush();
    // Ignore a leader whose index is beyond the stream's end: it has not yet noticed that the
    // stream lost records.
    const head = Number(cause.details["head"] ?? Infinity);
    const { live } = this.#members;
    const leader = live.find(({ role, index }) => role === "leading" && index <= head)?.node;
    if (leader === undefined) {
      const state =
        "The node rejects requests and keeps its rows, from which the cluster can be rebuilt";
      return this.#report(cause, state);
    }
    // No rows may be left in memory, because setAside() saves only the on-disk tree.
    assert(rows.replica.store.frozenCount === 0, "Rows must be on disk before they are set aside");
    const directory = await this.#options.setAside();
    const state = `The node keeps its rows in ${directory} and copies those of ${leader}`;
    this.#report(cause, state);
    await rows.discard();
  }

  #report(cause: CronosError, state: string): void {
    const message = `${cause.message}: the NATS servers have lost writes. ${state}; ${guide}`;
    if (message === this.#reported) return;
    this.#reported = message;
    this.#options.onError?.(new CronosError("CORRUPTION", message, { details: cause.details }));
  }
}
