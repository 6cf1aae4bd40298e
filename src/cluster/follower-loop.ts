/**
 * The main loop of a follower. It applies the leader's log to the local rows, and serves them once
 * they are complete and verified.
 */
import { assert } from "../base/assert.ts";
import { isCronosError } from "../base/errors.ts";
import type { CronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import { StreamFollower } from "../log/jetstream/stream-follower.ts";
import { FollowerLogApplier } from "../shard/follower.ts";
import type { FollowerApplyPauser } from "./follower-pauser.ts";
import type { FollowerServerLifecycle } from "./follower-server-lifecycle.ts";
import type { ClusterNodeOptions } from "./node-options.ts";
import type { ReplicaDataManager } from "./replica-data-manager.ts";

export interface FollowerLoopDependencies {
  readonly rows: ReplicaDataManager;
  readonly servers: FollowerServerLifecycle;
  readonly gate: FollowerApplyPauser;
  /**
   * Called when the local replica has been verified to contain only records that are also in the
   * log stream.
   */
  readonly onChecked: () => void;
  readonly onEpoch: (epoch: number) => void;
}

export class FollowerLoop {
  /** The follower that applies the records. It is set only while run() is running. */
  follower: FollowerLogApplier | undefined;
  /** The log's newest record when the rows were verified, after a start or a copy. */
  checkedHead = 0;
  readonly #options: ClusterNodeOptions;
  readonly #deps: FollowerLoopDependencies;
  #source: StreamFollower | undefined;
  #flushError: string | undefined;

  constructor(options: ClusterNodeOptions, deps: FollowerLoopDependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  /**
   * Applies log records until stop() is called, or until a needed record turns out to be trimmed,
   * so that the data must be copied from another node. Throws if the node has records that the log
   * has lost.
   */
  async run(): Promise<void> {
    const { clock, log: stream } = this.#options;
    const { rows, servers, gate, onChecked, onEpoch } = this.#deps;
    assert(this.follower === undefined, "Only one follower may apply records at a time");
    assert(!rows.mustCopy, "Records must not be applied to discarded rows");
    const { replica, history } = rows;
    const onFlushError = (error: CronosError): void => this.#flushFailed(error);
    const follower = new FollowerLogApplier({ ...this.#options, replica, history, onFlushError });
    let stopServing: (() => void) | undefined;
    const serve = (): void => {
      if (rows.isChecked && rows.isWhole) stopServing ??= servers.serve(follower);
    };
    const onFound = (head: number): void => {
      // A later search finds a shorter log if the NATS servers have lost their newest records.
      this.checkedHead = rows.isChecked ? Math.min(this.checkedHead, head) : head;
      if (rows.isChecked) return;
      rows.isChecked = true;
      onChecked();
      serve();
    };
    const from = logIndex(replica.index + 1);
    const source = new StreamFollower({ stream, clock, from, history, onFound });
    this.follower = follower;
    this.#source = source;
    try {
      while (!source.isClosed) {
        serve();
        for (const record of await source.next()) {
          await follower.backpressure();
          for (let held; (held = gate.before(record.index));) await held;
          // `history` tracks the newest record seen, and is saved before each flush to detect lost
          // records later. It must already include this record, or a flush could write data that
          // the saved history does not cover.
          assert(record.index <= (history.newest?.index ?? 0), "Rows must not pass their history");
          await follower.applyInSlices(record);
          gate.applied();
          onEpoch(record.epoch);
        }
      }
    } catch (error) {
      if (!isCronosError(error, "OUT_OF_RANGE")) throw error;
      // The next record has been trimmed from the log, so the replica cannot catch up and must be
      // copied from another node.
      await rows.discard();
    } finally {
      this.follower = this.#source = undefined;
      stopServing?.();
      source.close();
      await follower.close();
    }
  }

  stop(): void {
    this.#source?.close();
    this.#deps.gate.open();
  }

  /** Reports a flush error only once, although the flush is retried every second. */
  #flushFailed(error: CronosError): void {
    if (error.message === this.#flushError) return;
    this.#flushError = error.message;
    this.#options.onError?.(error);
  }
}
