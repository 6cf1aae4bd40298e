/** Nodes that talk in memory, on simulated time, as far as the network between them is whole. */
import { CronosError } from "../../src/base/errors.ts";
import type { Peers } from "../../src/cluster/peers.ts";
import type { Clock } from "../../src/ports/clock.ts";
import type { Random } from "../../src/ports/random.ts";

const delayMsMax = 30;
/** Longer than a node takes to be ready to lead. */
const answerMsMax = 2_500;

interface Node {
  /** Its own: what arrives wakes its process, if that runs. */
  readonly clock: Clock;
  readonly news: ((news: Buffer) => void)[];
  answer: ((question: Buffer) => Promise<Uint8Array>) | undefined;
  readonly messages: ((message: Buffer) => void)[];
}

export class SimulatedNetwork {
  readonly #random: Random;
  readonly #messageMs: number;
  readonly #nodes = new Map<string, Node>();
  /** Nodes that nobody reaches. */
  readonly cutOff = new Set<string>();

  /** `messageMs`: how long what is sent to one node takes. */
  constructor(random: Random, messageMs = delayMsMax) {
    this.#random = random;
    this.#messageMs = messageMs;
  }

  /** A node's way to the others, until it is closed or the same name connects again. */
  connect(name: string, clock: Clock): Peers {
    const node: Node = { clock, news: [], answer: undefined, messages: [] };
    this.#nodes.set(name, node);
    const isHere = (): boolean => this.#nodes.get(name) === node && !this.cutOff.has(name);
    return {
      tell: (news) => {
        if (!isHere()) return;
        for (const [other, { news: listeners }] of this.#nodes) {
          if (other === name) continue;
          this.#send(other, () => listeners.forEach((hear) => hear(Buffer.from(news))));
        }
      },
      onNews: (listener) => void node.news.push(listener),
      ask: (other, question) => this.#ask({ isHere, clock }, other, question),
      onQuestion: (answer) => {
        node.answer = answer;
      },
      send: (other, message) => {
        if (!isHere()) return;
        const copy = Buffer.from(message);
        // In order, as over one connection.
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

  #ask(
    { isHere, clock }: { readonly isHere: () => boolean; readonly clock: Clock },
    other: string,
    question: Uint8Array,
  ): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const error = new CronosError("UNAVAILABLE", `Node ${other} does not answer`);
      clock.after(answerMsMax, () => reject(error));
      if (!isHere()) return;
      this.#send(other, () => {
        const answered = this.#nodes.get(other)?.answer?.(Buffer.from(question));
        answered?.then(
          (answer) => {
            if (!isHere() || this.cutOff.has(other)) return;
            clock.after(this.#random.below(delayMsMax), () => resolve(Buffer.from(answer)));
          },
          () => undefined,
        );
      });
    });
  }

  #deliver(to: string, arrive: () => void): void {
    this.#nodes.get(to)?.clock.after(this.#messageMs, () => {
      if (!this.cutOff.has(to)) arrive();
    });
  }

  #send(to: string, arrive: () => void): void {
    this.#nodes.get(to)?.clock.after(this.#random.below(delayMsMax), () => {
      if (!this.cutOff.has(to)) arrive();
    });
  }
}
