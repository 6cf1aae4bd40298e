/**
 * Provides operationTime and $clusterTime, which every reply of a replica set contains. Both come
 * from the server's clock, so the $clusterTime that clients send back is ignored.
 *
 * A Timestamp holds the Unix seconds, and its increment is the millisecond within that second plus
 * 1.
 */
import { Binary, Timestamp } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import type { DocumentService } from "../../engine/documents/document-service.ts";
import type { Clock } from "../../ports/clock.ts";

const noSignature: ReadonlyMap<string, BsonValue> = new Map<string, BsonValue>([
  ["hash", new Binary(0, Buffer.alloc(20))],
  ["keyId", 0n],
]);

export function timestampFromMs(unixMs: number): Timestamp {
  return new Timestamp(Math.floor(unixMs / 1000), (unixMs % 1000) + 1);
}

/** Converts a Timestamp to Unix ms. */
export function timestampToMs({ seconds, increment }: Timestamp): number {
  return seconds * 1000 + Math.min(999, Math.max(0, increment - 1));
}

type ChangeTimes = Pick<DocumentService, "startTimeOf">;

export class ClusterTimeTracker {
  readonly #clock: Clock;
  readonly #changes: ChangeTimes | undefined;
  /** The latest time reported so far. `#fields` caches the encoded fields for the time `#at`. */
  #newest = 0;
  #at = 0;
  #fields: Buffer = Buffer.alloc(0);

  constructor(clock: Clock, changes?: ChangeTimes) {
    this.#clock = clock;
    this.#changes = changes;
  }

  /** The current time, which never falls behind a reported time even if the clock goes back. */
  get now(): number {
    return Math.max(this.#newest, this.#clock.now());
  }

  /**
   * Returns the time of an operation that starts now. A change stream that starts at this time
   * includes the changes of a write, and all changes that a read does not see.
   */
  startTimeOf(operation: "read" | "write"): number {
    return this.#changes?.startTimeOf(operation) ?? this.now;
  }

  /** Returns $clusterTime and operationTime as encoded BSON elements. */
  fields(at = this.startTimeOf("read")): Buffer {
    if (at === this.#at) return this.#fields;
    this.#at = at;
    this.#newest = Math.max(this.#newest, at);
    const time = timestampFromMs(at);
    const clusterTime = new Map<string, BsonValue>([
      ["clusterTime", time],
      ["signature", noSignature],
    ]);
    const document = encodeDocument(
      new Map<string, BsonValue>([
        ["$clusterTime", clusterTime],
        ["operationTime", time],
      ]),
    );
    this.#fields = document.subarray(4, -1);
    return this.#fields;
  }
}
