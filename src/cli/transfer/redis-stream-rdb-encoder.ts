/**
 * Encodes a Redis stream as an RDB value. The value is valid even if the stream changed while it
 * was read.
 */
import { must } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { finishSteps } from "../../base/steps.ts";
import { RdbOutput } from "../../models/keys/rdb/rdb-output.ts";
import { rdbElementByteSize } from "../../models/keys/rdb/value-elements.ts";
import type { RdbStreamElement } from "../../models/keys/rdb/value-elements.ts";
import {
  writeStreamCountersAndGroups,
  writeStreamNode,
} from "../../models/keys/rdb/write-stream.ts";
import type { RdbConsumerGroup } from "../../models/keys/rdb/write-stream.ts";
import { lowestStreamId } from "../../models/keys/streams/stream-id.ts";
import { BLOCK_ENTRIES_DEFAULT } from "../../models/keys/streams/stream.ts";
import type { StreamEntry } from "../../models/keys/streams/stream.ts";
import type { PendingEntry } from "../../models/keys/streams/stream-rows.ts";
import { KEY_PIECE_BYTES_MAX } from "./redis-keys.ts";

export class RedisStreamRdbEncoder {
  readonly #nodes: Buffer[] = [];
  readonly #entries: StreamEntry[] = [];
  readonly #groups: (RdbConsumerGroup & { pending: PendingEntry[]; seenAt: Map<Key, number> })[] =
    [];
  readonly #ids = { firstId: lowestStreamId, lastId: lowestStreamId, maxDeletedId: lowestStreamId };
  #entriesAdded = 0;
  #length = 0;
  #bytes = 0;

  add(part: RdbStreamElement): void {
    const ids = this.#ids;
    const group = this.#groups.at(-1);
    if (part.kind === "entry") {
      if (this.#length++ === 0) ids.firstId = part.id;
      ids.lastId = part.id;
      this.#bytes += rdbElementByteSize(part);
      if (this.#entries.push(part) === BLOCK_ENTRIES_DEFAULT || this.#bytes > KEY_PIECE_BYTES_MAX)
        this.#endNode();
    } else if (part.kind === "stream") {
      if (part.lastId > ids.lastId) ids.lastId = part.lastId;
      ids.maxDeletedId = part.maxDeletedId;
      this.#entriesAdded = part.entriesAdded;
    } else if (part.kind === "consumer") must(group).seenAt.set(part.name, part.seenAt);
    else if (part.kind === "pending") must(group).pending.push(part);
    else this.#groups.push({ ...part, pending: [], seenAt: new Map() });
  }

  finish(): Buffer[] {
    if (this.#entries.length > 0) this.#endNode();
    const end = new RdbOutput();
    const entriesAdded = Math.max(this.#entriesAdded, this.#length);
    const counters = { ...this.#ids, entriesAdded, length: this.#length };
    finishSteps(writeStreamCountersAndGroups(end, counters, this.#groups));
    return [new RdbOutput().length(this.#nodes.length).written, ...this.#nodes, end.written];
  }

  #endNode(): void {
    const out = new RdbOutput();
    writeStreamNode(out, this.#entries.splice(0));
    this.#nodes.push(out.written);
    this.#bytes = 0;
  }
}
