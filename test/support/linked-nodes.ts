/** Two multiplexers of streams, "near" and "far", on a simulated link of 100 Mbit/s each way. */
import { must } from "../../src/base/assert.ts";
import { InterNodeMultiplexer } from "../../src/cluster/inter-node-multiplexer.ts";
import type { InterNodeStream } from "../../src/cluster/inter-node-stream.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";

const BYTES_PER_MS = 12_500;

interface LinkedStream {
  readonly near: InterNodeStream;
  readonly far: InterNodeStream;
  /** The bytes that the far end has read. */
  receivedBytes: number;
}

class SlowLink {
  latencyMs = 1;
  /** The longest time that a message has taken. A heartbeat behind it would have taken as long. */
  delayMsMax = 0;
  /** Returns the message as it arrives, or undefined if it is lost. */
  alter = (message: Buffer, _to: string): Buffer | undefined => message;
  readonly listeners = new Map<string, (message: Buffer) => void>();
  readonly #clock: SimulatedClock;
  readonly #busyUntil = new Map<string, number>();

  constructor(clock: SimulatedClock) {
    this.#clock = clock;
  }

  send(to: string, bytes: Uint8Array): void {
    const message = this.alter(Buffer.from(bytes), to);
    if (message === undefined) return;
    const now = this.#clock.monotonic();
    const sentAt = Math.max(now, this.#busyUntil.get(to) ?? 0) + message.length / BYTES_PER_MS;
    this.#busyUntil.set(to, sentAt);
    const delayMs = Math.ceil(sentAt - now) + this.latencyMs;
    this.delayMsMax = Math.max(this.delayMsMax, delayMs);
    this.#clock.after(delayMs, () => this.listeners.get(to)?.(message));
  }
}

export function startLinkedNodes() {
  const clock = new SimulatedClock();
  const random = new SeededRandom(1);
  const link = new SlowLink(clock);
  const accepted: InterNodeStream[] = [];
  const warnings: string[] = [];
  const start = (node: string) => {
    return new InterNodeMultiplexer({
      clock,
      random,
      node,
      peers: {
        send: (to, message) => link.send(to, message),
        onMessage: (listener) => void link.listeners.set(node, listener),
      },
      onStream: (port, stream) => port === "resp" && accepted.push(stream) > 0,
      warn: (message) => void warnings.push(message),
    });
  };
  const nearNode = start("near");
  start("far");
  const open = async (count: number, to = "far"): Promise<LinkedStream[]> => {
    const request = { port: "resp", ends: {} };
    const opened = Array.from({ length: count }, () => nearNode.open(to, request));
    await clock.advance(10);
    return opened.map((near) => {
      const stream = { near, far: must(accepted.shift()), receivedBytes: 0 };
      stream.far.on("data", (bytes: Buffer) => (stream.receivedBytes += bytes.length));
      return stream;
    });
  };
  const openOne = async (): Promise<LinkedStream> => must((await open(1))[0]);
  return { clock, link, nearNode, warnings, open, openOne };
}
