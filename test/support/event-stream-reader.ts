/** A Server-Sent Events client that records the messages it receives, for HTTP tests. */
import assert from "node:assert/strict";
import type { MemoryDatabase } from "../../src/engine/open/open.ts";
import { until } from "./until.ts";

/** The maximum simulated time to wait for a message. It is shorter than the ack timeout. */
const SIMULATED_MS_MAX = 20_000;

export interface EventStreamMessage {
  /** The event name, or "" if the message has none. */
  readonly event: string;
  readonly id: string | undefined;
  readonly data: string | undefined;
}

/** The fields of a delivery that tests inspect. */
export interface StreamedDelivery {
  readonly id: string;
  readonly deliveryId: string;
  readonly attempt: number;
  readonly payload: string;
}

export class EventStreamReader {
  readonly messages: EventStreamMessage[] = [];
  readonly #abort = new AbortController();

  /** Opens the stream and asserts that the response has status 200. */
  async start(url: string, headers: Readonly<Record<string, string>> = {}): Promise<this> {
    const response = await fetch(url, { signal: this.#abort.signal, headers });
    assert.equal(response.status, 200, await (response.ok ? "" : response.text()));
    assert.ok(response.body !== null);
    void this.#read(response.body).catch(() => {});
    return this;
  }

  /** Advances the clock until a message named `event` arrives. Earlier messages are dropped. */
  nextOf(event: string, { clock }: MemoryDatabase): Promise<EventStreamMessage> {
    const end = clock.now() + SIMULATED_MS_MAX;
    const next = async (): Promise<EventStreamMessage | undefined> => {
      const at = this.messages.findIndex((message) => message.event === event);
      if (at >= 0) return this.messages.splice(0, at + 1).at(-1);
      if (clock.now() < end) await clock.advance(10);
      return undefined;
    };
    return until(next, { everyTurn: true, explain: () => `No message ${event} came` });
  }

  /** Waits for the next delivery and parses it. */
  async next(db: MemoryDatabase): Promise<StreamedDelivery> {
    return JSON.parse((await this.nextOf("delivery", db)).data ?? "") as StreamedDelivery;
  }

  /** Aborts the connection. */
  stop(): void {
    this.#abort.abort();
  }

  async #read(body: ReadableStream<Uint8Array>): Promise<void> {
    let rest = "";
    const decoder = new TextDecoder();
    for await (const chunk of body) {
      const blocks = (rest + decoder.decode(chunk, { stream: true })).split("\n\n");
      rest = blocks.pop() ?? "";
      for (const block of blocks) {
        if (!block.startsWith(":")) this.messages.push(messageOf(block));
      }
    }
  }
}

function messageOf(block: string): EventStreamMessage {
  const fields = new Map(
    block.split("\n").map((line) => {
      const [, name = "", value = ""] = /^(\w+): ?(.*)$/.exec(line) ?? [];
      return [name, value];
    }),
  );
  return { event: fields.get("event") ?? "", id: fields.get("id"), data: fields.get("data") };
}
