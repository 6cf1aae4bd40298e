/**
 * Every state that the log of a simulated cluster has ever described, computed from the stored
 * messages and independently of the nodes. After a loss the states form a tree:
 *
 *   0 ── 1 ── 2 ── 3 ── 4        lost
 *              └── 3' ── 4'      current: the history of the stream
 */
import { crc32 } from "node:zlib";
import { must } from "../../src/base/assert.ts";
import { SEQUENCES_PER_FENCE } from "../../src/log/jetstream/fence.ts";
import { isFenceMessage } from "../../src/log/jetstream/message.ts";
import type { StreamMessage } from "../../src/log/jetstream/shard-stream.ts";
import { decodeMutations } from "../../src/log/mutation-codec.ts";
import { decodeRecord } from "../../src/log/record.ts";
import type { ReadView } from "../../src/store/base-tree.ts";

/** The state after one record. */
export interface LogVersion {
  readonly index: number;
  /** The checksum of the record. */
  readonly crc: number;
  readonly body: Uint8Array;
  readonly rowsHash: number;
  readonly parent: LogVersion | undefined;
}

const empty: LogVersion = {
  index: 0,
  crc: 0,
  body: Buffer.alloc(0),
  rowsHash: 0,
  parent: undefined,
};

export class LogVersions {
  /** Records that were stored although they do not continue the log. */
  readonly strays: string[] = [];
  readonly #byIndex: LogVersion[][] = [[empty]];
  /** The versions of the current history, by record index. */
  #current: LogVersion[] = [empty];
  /** The log's state after each stored message, including messages that were trimmed. */
  #stored: { readonly fence: number; readonly head: LogVersion }[] = [{ fence: 0, head: empty }];
  /** The hash of each row of the newest state. */
  readonly #rows = new Map<string, number>();
  #rowsHash = 0;

  get head(): LogVersion {
    return must(this.#current.at(-1));
  }

  isCurrent({ index, crc }: Pick<LogVersion, "index" | "crc">): boolean {
    return this.#current[index]?.crc === crc;
  }

  /** Returns the index of the newest record at or before a stream sequence. */
  indexAt(sequence: number): number {
    return must(this.#stored[sequence]).head.index;
  }

  /** Finds the version with these rows, preferring the current history, or returns undefined. */
  find(index: number, view: ReadView): LogVersion | undefined {
    let rowsHash = 0;
    for (const [key, value] of view.range("", undefined)) rowsHash += hashOf(key, value);
    const found = this.#byIndex[index]?.filter((each) => each.rowsHash === rowsHash) ?? [];
    return found.find((each) => this.isCurrent(each)) ?? found[0];
  }

  /** Records a message. It must be called for every message that the stream stores. */
  add(message: StreamMessage): void {
    let { fence } = must(this.#stored.at(-1));
    const isVoid = fence > 0 && message.sequence < fence + SEQUENCES_PER_FENCE;
    if (!isVoid && isFenceMessage(message)) fence = message.sequence;
    else if (!isVoid) this.#addRecord(message, fence);
    this.#stored.push({ fence, head: this.head });
  }

  /** Records that the stream has lost the messages after `sequence`. */
  loseAfter(sequence: number): void {
    this.#stored.length = sequence + 1;
    this.#moveTo(sequence === 0 ? empty : must(this.#stored.at(-1)).head);
  }

  /** Records that the stream was recreated and that its log starts after `head`. */
  beginAfter(head: LogVersion): void {
    this.#stored = [{ fence: 0, head }];
    this.#moveTo(head);
  }

  #addRecord({ sequence, data, fence }: StreamMessage, newestFence: number): void {
    const decoded = decodeRecord(data, 0, data.length);
    const parent = this.head;
    const isNext = decoded.kind === "record" && decoded.record.index === parent.index + 1;
    if (!isNext || fence !== newestFence) {
      this.strays.push(`message ${sequence} under fence ${fence}, after record ${parent.index}`);
      return;
    }
    const {
      crc,
      record: { index, body },
    } = decoded;
    this.#apply(body);
    const version = { index, crc, body, rowsHash: this.#rowsHash, parent };
    this.#current.push(version);
    (this.#byIndex[index] ??= []).push(version);
  }

  #moveTo(head: LogVersion): void {
    this.#current = [];
    for (let each: LogVersion | undefined = head; each; each = each.parent)
      this.#current.push(each);
    this.#current.reverse();
    this.#rows.clear();
    this.#rowsHash = 0;
    for (const { body } of this.#current) this.#apply(body);
  }

  #apply(body: Uint8Array): void {
    const remove = (key: string): void => {
      this.#rowsHash -= this.#rows.get(key) ?? 0;
      this.#rows.delete(key);
    };
    decodeMutations(body, {
      put: (key, value) => {
        remove(key);
        const hash = hashOf(key, value);
        this.#rows.set(key, hash);
        this.#rowsHash += hash;
      },
      delete: remove,
      deleteRange: (start, end) => {
        for (const key of this.#rows.keys()) {
          if (key >= start && (end === undefined || key < end)) remove(key);
        }
      },
    });
  }
}

/** Hashes one row. A state's hash is the sum of its row hashes, so it updates incrementally. */
function hashOf(key: string, value: Uint8Array): number {
  const ofKey = crc32(key);
  return value.length === 0 ? ofKey : crc32(value, ofKey);
}
