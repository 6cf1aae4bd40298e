/**
 * The state that all calls of a session share. The session's transaction and namespace are
 * deliberately absent: each call has its own, in its SessionCallContext.
 */
import type { WallTimeMs } from "../../base/ids.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { ExpectedNamespaceResolution } from "../keys/expected-namespace.ts";
import type { NamespacesService } from "../keys/namespaces-service.ts";
import { InterruptibleOperationTracker } from "./interruptions.ts";
import { ReplyDurabilityTracker } from "./reply-durability-tracker.ts";

export class SessionState {
  readonly shard: Shard;
  readonly namespaces: NamespacesService;
  readonly visibility: ReplyDurabilityTracker;
  readonly interruptions = new InterruptibleOperationTracker();
  /** The atomic operation that is running. It is synchronous, so no other call can see it. */
  operation: Transaction | undefined;
  /** Whether the session only serves stale reads. They need no lease, and may leave `operation`. */
  readsReplica = false;
  /** The time at which the running script began. */
  scriptTime: WallTimeMs | undefined;
  /**
   * With several shards, a namespace that was resolved elsewhere and replaces the lookup in the
   * local store. See expected-namespace.ts.
   */
  assumed: ExpectedNamespaceResolution | undefined;
  /** The path of each namespace that the transaction has taken from `assumed`, by namespace id. */
  readonly assumedPaths = new Map<number, string>();
  /** The namespaces that the transaction has used, to name and reserve them after a conflict. */
  readonly namespaceNames = new Map<number, string>();
  /** Completes each read of the transaction that is paused between two time slices. */
  pausedReads: Set<() => void> | undefined;
  /** How often the session was reset or closed. */
  resets = 0;

  constructor(shard: Shard, namespaces: NamespacesService) {
    this.shard = shard;
    this.namespaces = namespaces;
    this.visibility = new ReplyDurabilityTracker(shard);
  }

  /** The state with the writes of all sessions, including those of the running operation. */
  newestView(): ReadView {
    return this.operation ?? this.visibility.newestView();
  }
}
