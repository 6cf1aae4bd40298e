/** Builds a stream from the decoded parts of a dump. */
import { must } from "../../../base/assert.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { ConsumerGroup } from "../streams/consumer-group.ts";
import type { Stream } from "../streams/stream.ts";
import { repeatedNameError } from "./rdb-input.ts";
import type { RdbStreamElement } from "./value-elements.ts";

export class RestoredStreamBuilder {
  readonly #tx: Transaction;
  readonly #stream: Stream;
  #group: ConsumerGroup | undefined;

  /** `group` receives the consumers and pending entries that precede the next group. */
  constructor(tx: Transaction, stream: Stream, group?: ConsumerGroup) {
    this.#tx = tx;
    this.#stream = stream;
    this.#group = group;
  }

  add(part: RdbStreamElement): void {
    const tx = this.#tx;
    const stream = this.#stream;
    if (part.kind === "entry") stream.append(tx, part);
    else if (part.kind === "stream") {
      stream.setLastId(tx, part.lastId);
      stream.state.maxDeletedId = part.maxDeletedId;
      stream.state.entriesAdded = part.entriesAdded;
    } else if (part.kind === "group") {
      stream.isRestored = true;
      this.#group?.save(tx);
      if (ConsumerGroup.find(stream, part.name) !== undefined) throw repeatedNameError();
      this.#group = ConsumerGroup.create(stream, part.name, part);
    } else if (part.kind === "consumer") {
      // Save and reopen the group for each consumer, because every save() of a ConsumerGroup
      // rewrites all consumers that the object has ever changed.
      const group = must(this.#group);
      group.save(tx);
      if (group.consumer(part.name) !== undefined) throw repeatedNameError();
      this.#group = must(ConsumerGroup.find(stream, group.state.name));
      this.#group.touchConsumer(tx, part.name).seenAt = part.seenAt;
    } else must(this.#group).putPending(tx, part);
  }

  save(tx: Transaction, event: string): void {
    (this.#group ?? this.#stream).save(tx, event);
  }
}
