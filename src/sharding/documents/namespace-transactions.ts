/**
 * Transactions on documents that begin only on the shards of one namespace, as MongoDB's do. Any
 * process can coordinate them.
 *
 * A shard that joins later has a later snapshot, so the reads are then validated after each
 * statement. Many applications do not retry a conflict. After a failed validation, the namespace's
 * transactions therefore begin with one snapshot that includes these shards, while they use them.
 */
import { must } from "../../base/assert.ts";
import { keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { DocumentTransactionControl } from "../../engine/documents/document-calls.ts";
import type { Session } from "../../engine/sessions/session.ts";
import { SINGLE_USE_TOKEN_SUFFIX } from "../../models/commits/commit-tokens.ts";
import type { CommitOutcome } from "../../models/commits/commit-tokens.ts";
import { documentRowPrefix, rowRangeOfPrefix } from "../../models/documents/rows.ts";
import { convertUnknownOutcomeToAbort } from "../links/local-shard.ts";
import type { PlacementServices } from "../placement/placement-services.ts";
import type { CrossShardCoordinator, SnapshotScope } from "../transactions/coordinator.ts";
import { DocumentReadWriteSet } from "../locks/document-read-write-set.ts";
import type { DocumentShardDependencies } from "./document-shard-dependencies.ts";
import { createCoordinatedTransaction } from "./document-transactions.ts";

/** How long transactions begin on a further shard after the last one has used it. */
const EXPECTED_MS = 600_000;
const NAMESPACES_MAX = 10_000;
/** With more buckets in a namespace, any prepared write on the shard counts as one of its own. */
export const CHECKED_BUCKETS_MAX = 1_000;
const SINGLE_USE_TOKEN_BYTES = 20;

export class NamespaceTransactions {
  readonly #host: DocumentShardDependencies & PlacementServices;
  /** For each namespace, the further shards to begin on, with the time of their last use. */
  readonly #expected = new Map<string, Map<number, number>>();

  constructor(host: DocumentShardDependencies & PlacementServices) {
    this.#host = host;
  }

  /** The commit token must be a hash that no other transaction uses. */
  create(session: Session, namespace: string): DocumentTransactionControl {
    const { links, branches } = this.#host;
    const control = createCoordinatedTransaction(this.#host, session, {
      namespace,
      scopeOf: (own) => this.#scopeOf(own, namespace),
    });
    const { coordinator } = control;
    return {
      begin: control.begin,
      rollback: control.rollback,
      outcomeOf: (token) => this.outcomeOf(token),
      validateReads: () => this.#validate(coordinator, namespace, false),
      commit: async (own, token) => {
        // A failed validation aborts the transaction, so the commit reports it.
        await this.#validate(coordinator, namespace, true)?.catch(() => {});
        return control.commit(own, token && links.own !== META_SHARD ? singleUse(token) : token);
      },
      joinMetaShard: async () => {
        const address = must(branches.addressOf(session.context));
        await branches.service
          .call(links.own, "enlist", address, META_SHARD, true)
          .catch((error: unknown) => coordinator.fail(convertUnknownOutcomeToAbort(error)));
        return address;
      },
    };
  }

  /**
   * The meta shard stores the tokens of its own transactions unchanged, so that release 0.2.0 finds
   * them. Other coordinators use the form that any shard may store.
   */
  async outcomeOf(token: Key): Promise<CommitOutcome> {
    const lookups = [token, singleUse(token)].map((each) => this.#host.outcomes.find(each));
    const first = await Promise.any(lookups).catch(() => undefined);
    if (first?.stamp !== undefined) return first;
    return (await Promise.all(lookups)).find(({ stamp }) => stamp) ?? { stamp: undefined };
  }

  #scopeOf(coordinator: CrossShardCoordinator, namespace: string): SnapshotScope {
    const { links, clock } = this.#host;
    if (!links.supports("lazyTransactions")) return "all";
    const id = coordinator.namespaceIdOf(namespace);
    const shards = new Set(id === undefined ? [] : this.#host.documentShardsOf(id)).add(links.own);
    const expected = this.#expected.get(namespace);
    for (const [shard, usedAt] of expected ?? []) {
      if (clock.monotonic() - usedAt > EXPECTED_MS) expected?.delete(shard);
      else if (links.linkToken(shard) !== undefined) shards.add(shard);
    }
    if (shards.size === 1 && (id === undefined || !this.#hasPreparedWrites(id))) return "none";
    const prefersMeta = id === undefined || this.#host.loadBalancer.homeOf(id) === META_SHARD;
    return { shards: [...shards], prefersMeta };
  }

  /** A local snapshot lacks prepared writes, which may already be visible on another shard. */
  #hasPreparedWrites(namespaceId: number): boolean {
    const { held, parts, shard } = this.#host;
    if (held.isEmpty) return false;
    const rows = new DocumentReadWriteSet();
    let count = 0;
    for (const { id } of parts.buckets.catalog.list(shard.tip, namespaceId)) {
      if (++count > CHECKED_BUCKETS_MAX) return true;
      const { start, end } = rowRangeOfPrefix(documentRowPrefix(id));
      rows.reads.deleteRange(start, end);
    }
    return !held.isFree(rows);
  }

  #validate(
    coordinator: CrossShardCoordinator,
    namespace: string,
    isLast: boolean,
  ): Promise<void> | undefined {
    const { clock } = this.#host;
    const { usedShards } = coordinator;
    const known = this.#expected.get(namespace);
    for (const shard of usedShards) if (known?.has(shard)) known.set(shard, clock.monotonic());
    return coordinator.validateReads(isLast)?.catch((error: unknown) => {
      if (this.#expected.size >= NAMESPACES_MAX) this.#expected.clear();
      const expected = getOrCreate(this.#expected, namespace, () => new Map<number, number>());
      for (const shard of usedShards) expected.set(shard, clock.monotonic());
      throw error;
    });
  }
}

function singleUse(token: Key): Key {
  return keyToBytes(token).toString("hex", 0, SINGLE_USE_TOKEN_BYTES) + SINGLE_USE_TOKEN_SUFFIX;
}
