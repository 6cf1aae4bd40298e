/** An in-memory network between cluster nodes, with simulated delays and partitions. */
import { CronosError } from "../../src/base/errors.ts";
import type { PeerMessaging } from "../../src/cluster/peers.ts";
import type { Clock } from "../../src/ports/clock.ts";
import type { Random } from "../../src/ports/random.ts";

const delayMsMax = 30;
/** The request timeout, which exceeds the time that a node needs to become ready to lead. */
const answerMsMax = 2_500;

interface Node {
  /** The node's clock. Messages arrive through its timers, so they wait while it is paused. */
  readonly clock: Clock;
  readonly news: ((news: Buffer) => void)[];
  answer: ((question: Buffer) => Promise<Uint8Array>) | undefined;
  readonly messages: ((message: Buffer) => void)[];
}

interface Asker {
  readonly sends: () => boolean;
  readonly receives: () => boolean;
  readonly clock: Clock;
}

export class SimulatedNetwork {
  readonly #random: Random;
  readonly #messageMs: number;
  readonly #nodes = new Map<string, Node>();
  /** The nodes that can neither send nor receive. */
  readonly cutOff = new Set<string>();
  /** The nodes with a one-way partition, which drops their outgoing or incoming messages. */
  readonly cannotSend = new Set<string>();
  readonly cannotReceive = new Set<string>();

  /** `messageMs` is the latency of a point-to-point message. */
  constructor(random: Random, messageMs = delayMsMax) {
    this.#random = random;
    this.#messageMs = messageMs;
  }

  /** Connects a node. The connection works until it is closed or the same name connects again. */
  connect(name: string, clock: Clock): PeerMessaging {
    const node: Node = { clock, news: [], answer: undefined, messages: [] };
    this.#nodes.set(name, node);
    const isOpen = (): boolean => this.#nodes.get(name) === node;
    const sends = (): boolean => isOpen() && this.#sends(name);
    const receives = (): boolean => isOpen() && this.#receives(name);
    return {
      broadcast: (news) => {
        if (!sends()) return;
        for (const [other, { news: listeners }] of this.#nodes) {
          if (other === name) continue;
          this.#send(other, () => listeners.forEach((hear) => hear(Buffer.from(news))));
        }
      },
      onBroadcast: (listener) => void node.news.push(listener),
      request: (other, question) => this.#ask({ sends, receives, clock }, other, question),
      onRequest: (answer) => {
        node.answer = answer;
      },
      send: (other, message) => {
        if (!sends()) return;
        const copy = Buffer.from(message);
        // A fixed delay keeps messages in order, as on a single connection.
        this.#deliver(other, () => {
          for (const hear of this.#nodes.get(other)?.messages ?? []) hear(copy);
        });
      },
      onMessage: (listener) => void node.messages.push(listener),
      close: () => {
        if (this.#nodes.get(name) === node) this.#nodes.delete(name);
      },
    };
  }

  #sends(name: string): boolean {
    return !this.cutOff.has(name) && !this.cannotSend.has(name);
  }

  #receives(name: string): boolean {
    return !this.cutOff.has(name) && !this.cannotReceive.has(name);
  }

  #ask({ sends, receives, clock }: Asker, other: string, question: Uint8Array): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const error = new CronosError("UNAVAILABLE", `Node ${other} does not answer`);
      clock.after(answerMsMax, () => reject(error));
      if (!sends()) return;
      this.#send(other, () => {
        const answered = this.#nodes.get(other)?.answer?.(Buffer.from(question));
        answered?.then(
          (answer) => {
            if (!receives() || !this.#sends(other)) return;
            clock.after(this.#random.below(delayMsMax), () => resolve(Buffer.from(answer)));
          },
          () => undefined,
        );
      });
    });
  }

  #deliver(to: string, arrive: () => void): void {
    this.#nodes.get(to)?.clock.after(this.#messageMs, () => {
      if (this.#receives(to)) arrive();
    });
  }

  #send(to: string, arrive: () => void): void {
    this.#nodes.get(to)?.clock.after(this.#random.below(delayMsMax), () => {
      if (this.#receives(to)) arrive();
    });
  }
}
