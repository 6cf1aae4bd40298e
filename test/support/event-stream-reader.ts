/** A client of Server-Sent Events that keeps the messages it gets, for tests over HTTP. */
import assert from "node:assert/strict";
import type { MemoryDatabase } from "../../src/engine/open/open.ts";
import { until } from "./until.ts";

/** Simulated time that a message may take: less than the time to acknowledge a delivery. */
const SIMULATED_MS_MAX = 20_000;

export interface EventStreamMessage {
  /** "" for one without a name. */
  readonly event: string;
  readonly id: string | undefined;
  readonly data: string | undefined;
}

/** The data of a delivery, as far as tests look at it. */
export interface StreamedDelivery {
  readonly id: string;
  readonly deliveryId: string;
  readonly attempt: number;
  readonly payload: string;
}

export class EventStreamReader {
  readonly messages: EventStreamMessage[] = [];
  readonly #abort = new AbortController();

  /** Resolves when the server has answered; it must have said 200. */
  async start(url: string, headers: Readonly<Record<string, string>> = {}): Promise<this> {
    const response = await fetch(url, { signal: this.#abort.signal, headers });
    assert.equal(response.status, 200, await (response.ok ? "" : response.text()));
    assert.ok(response.body !== null);
    void this.#read(response.body).catch(() => {});
    return this;
  }

  /** Takes the next message of this name, and drops those before it; time goes on meanwhile. */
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

  /** The next delivery. */
  async next(db: MemoryDatabase): Promise<StreamedDelivery> {
    return JSON.parse((await this.nextOf("delivery", db)).data ?? "") as StreamedDelivery;
  }

  /** Breaks the connection off. */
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
