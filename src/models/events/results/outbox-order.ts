/**
 * Knows which queued messages a new message between runs must follow: those with the same target
 * topic or parent topic. So children start in order, and other workflows need not wait.
 */
import { crc16 } from "../../../base/crc16.ts";
import type { RunMessage } from "./run-message.ts";

export class OutboxOrder {
  /** By the hash of a topic, which bounds the memory. A collision only makes a message wait. */
  readonly #newest = new Map<number, number>();
  #unknownUpTo = 0;

  /** Records that the topics of the messages up to this number are unknown, as after a restart. */
  addUnknown(number: number): void {
    this.#unknownUpTo = Math.max(this.#unknownUpTo, number);
  }

  add(message: RunMessage, number: number): void {
    for (const hash of topicHashesOf(message)) this.#newest.set(hash, number);
  }

  /** Returns the number of the last message that must be delivered first, or 0. */
  predecessorOf(message: RunMessage): number {
    const numbers = topicHashesOf(message).map((hash) => this.#newest.get(hash) ?? 0);
    return Math.max(this.#unknownUpTo, ...numbers);
  }
}

function topicHashesOf({ namespaceId, topic, action }: RunMessage): number[] {
  const topics = "link" in action ? [topic, action.link.topic] : [topic];
  return topics.map((name) => crc16(Buffer.from(`${namespaceId}/${name}`)));
}
