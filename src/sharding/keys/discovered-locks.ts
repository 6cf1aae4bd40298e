/**
 * The locks that a transaction turns out to need while it runs, such as a script's undeclared keys.
 *
 * Waiting for such a lock could deadlock. If it is not free, the transaction restarts and takes it
 * at the beginning, in the usual order. After a few restarts it locks all keys, so it cannot
 * starve.
 */
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { finishSteps, forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import {
  abortReasonBucketMoved,
  abortReasonLocksNeeded,
  abortReasonTopicsChanged,
  isAbortedByNamespaceChange,
} from "../links/local-shard.ts";
import { parseHeaderRowKey } from "../transactions/key-rows.ts";
import type { LockPlan, TopicLockRequest } from "./several-keys.ts";

const TRIES_BEFORE_LOCKING_ALL = 4;
/**
 * The maximum number of attempts. Even with all locks held, each key that is still moving from its
 * former shard can cause a restart.
 */
const TRIES_MAX = 1_000;

export class RuntimeDiscoveredLocks {
  /** The keys to lock, by the key of their header row. */
  readonly keys = new Map<Key, Key>();
  /** The namespaces whose ordered maps are used. */
  readonly maps = new Set<number>();
  usesAllKeys = false;
  /**
   * Whether the transaction uses data on the meta shard, such as documents, that has no locks and
   * can conflict at commit.
   */
  usesMeta = false;
  /** Whether the transaction uses documents that may be outside of the meta shard. */
  usesBuckets = false;
  /** The topic locks to wait for, if the transaction changes events. */
  topics: TopicLockRequest | undefined;
  #usesOtherBuckets = false;
  #tries = 1;

  addTo(plan: LockPlan): LockPlan {
    return finishSteps(this.addToInSteps(plan));
  }

  *addToInSteps(plan: LockPlan): Steps<LockPlan> {
    const isStarving = this.#tries > TRIES_BEFORE_LOCKING_ALL;
    yield* forEachInSteps(this.keys, ([name, key]) => {
      plan.addKeys(parseHeaderRowKey(name).namespaceId, [key]);
      return key.length;
    });
    for (const id of this.maps) plan.addEntries(id, "all");
    if (this.usesMeta) plan.addShard(META_SHARD);
    if (this.usesBuckets) plan.addBuckets(this.#usesOtherBuckets || isStarving);
    if (this.topics !== undefined) plan.addTopics(this.topics);
    if (isStarving && this.usesMeta) plan.holdMeta();
    return this.usesAllKeys || isStarving ? plan.addAll() : plan;
  }

  /**
   * Returns whether the transaction that has failed with this error should begin again, and counts
   * the attempt.
   */
  restartsAfter(error: unknown): boolean {
    if (!isCronosError(error)) return false;
    const isConflict = error.code === "CONFLICT" && (this.keys.size > 0 || this.usesMeta);
    const { why, isMoving } = error.details;
    this.#usesOtherBuckets ||= why === abortReasonBucketMoved;
    const isTopicConflict =
      error.code === "CONFLICT" || why === abortReasonTopicsChanged || isMoving === true;
    if (isTopicConflict && this.topics !== undefined) return ++this.#tries <= TRIES_MAX;
    const needsOtherLocks =
      why === abortReasonLocksNeeded ||
      why === abortReasonBucketMoved ||
      isAbortedByNamespaceChange(error);
    return (isConflict || needsOtherLocks) && ++this.#tries <= TRIES_MAX;
  }
}
