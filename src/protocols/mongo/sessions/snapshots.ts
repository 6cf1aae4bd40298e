/**
 * Implements the read concern "snapshot". The first read takes a snapshot of the latest state and
 * returns its time. Drivers send that time as atClusterTime to read the same snapshot again. A
 * snapshot is a read-only transaction, so it expires after a minute without a command.
 */
import { Timestamp } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import type { DocumentService } from "../../../engine/documents/document-service.ts";
import type { Session } from "../../../engine/sessions/session.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { timestampToMs, timestampFromMs } from "../cluster-time.ts";
import type { ClusterTimeTracker } from "../cluster-time.ts";
import { ClientSession } from "./client-session.ts";

const SNAPSHOTS_MAX = 100;
const TRANSACTION_NUMBER = 0n;

export interface PinnedReadSnapshot {
  readonly time: Timestamp;
  readonly transaction: ClientSession;
  /** If set, this promise must be awaited before the snapshot is read. */
  readonly begun: Promise<void> | undefined;
}

export class SnapshotRegistry {
  readonly #time: ClusterTimeTracker;
  readonly #openSession: () => Session;
  /** The snapshots by their time in Unix ms, in least-recently-used order. */
  readonly #snapshots = new Map<number, PinnedReadSnapshot>();
  #newest = 0;

  constructor(time: ClusterTimeTracker, openSession: () => Session) {
    this.#time = time;
    this.#openSession = openSession;
  }

  /** Returns the existing snapshot for `time`, or takes a new snapshot if `time` is undefined. */
  use(time: BsonValue | undefined, documents?: DocumentService): PinnedReadSnapshot {
    if (time === undefined) return this.#begin(documents);
    if (!(time instanceof Timestamp)) {
      const text = "BSON field 'readConcern.atClusterTime' must be of the type 'timestamp'";
      throw mqlError("TypeMismatch", text);
    }
    const at = timestampToMs(time);
    const found = this.#snapshots.get(at);
    this.#snapshots.delete(at);
    if (found === undefined || !isKept(found)) throw this.#missing(time);
    this.#snapshots.set(at, found);
    return found;
  }

  close(): void {
    for (const { transaction } of this.#snapshots.values()) transaction.abort();
    this.#snapshots.clear();
  }

  #begin(documents: DocumentService | undefined): PinnedReadSnapshot {
    this.#evict();
    // The time identifies the snapshot, so it must be unique.
    const at = Math.max(this.#time.now, this.#newest + 1);
    this.#newest = at;
    this.#time.fields(at);
    const transaction = new ClientSession(`snapshot ${at}`, this.#openSession);
    const begun = transaction.begin(TRANSACTION_NUMBER, documents);
    const snapshot = { time: timestampFromMs(at), transaction, begun };
    this.#snapshots.set(at, snapshot);
    return snapshot;
  }

  #evict(): void {
    for (const [at, snapshot] of this.#snapshots) {
      if (isKept(snapshot) && this.#snapshots.size < SNAPSHOTS_MAX) continue;
      snapshot.transaction.abort();
      this.#snapshots.delete(at);
    }
  }

  #missing(time: Timestamp): Error {
    const shown = `Timestamp(${time.seconds}, ${time.increment})`;
    if (timestampToMs(time) > this.#time.now) {
      const text = "readConcern atClusterTime value must not be greater than the current";
      const requestedTimeText = `Requested clusterTime: { ts: ${shown} }`;
      return mqlError("InvalidOptions", `${text} clusterTime. ${requestedTimeText}`);
    }
    const text = `Read timestamp ${shown} is older than the oldest available timestamp.`;
    return mqlError("SnapshotTooOld", text);
  }
}

function isKept({ transaction, begun }: PinnedReadSnapshot): boolean {
  if (!transaction.isOpen) return false;
  const own = transaction.session.transaction;
  // A snapshot that is still waiting to begin has no engine transaction yet.
  return own === undefined ? begun !== undefined : own.endedBy === undefined;
}
