/**
 * Starts and controls the worker thread that renews the lease during stalls
 * (server/lease-thread.ts).
 */
import { MessageChannel, receiveMessageOnPort, Worker } from "node:worker_threads";
import type { MessagePort } from "node:worker_threads";
import type { Renewal, StandIn } from "./lease-claim.ts";
import type { StandInPlace } from "./nats-stand-in.ts";

/**
 * The message that the renewal thread receives with each beat. It is null when the lease has ended.
 */
export type BeatMessage = { readonly held: Renewal; readonly place: StandInPlace } | null;

export class StandInThread implements StandIn {
  readonly #worker: Worker;
  readonly #port: MessagePort;
  readonly #place: () => StandInPlace;

  constructor(program: string, place: () => StandInPlace, warn?: (message: string) => void) {
    // The port is polled and has no listener, because after a stall renewals must be read before
    // any other event.
    const { port1, port2 } = new MessageChannel();
    this.#port = port1;
    this.#place = place;
    this.#worker = new Worker(program, { workerData: port2, transferList: [port2] });
    this.#worker.on("error", (error) => {
      warn?.(`The lease is no longer renewed during long operations: ${String(error)}`);
    });
    this.#worker.unref();
  }

  beat(held: Renewal | undefined): void {
    const message: BeatMessage = held === undefined ? null : { held, place: this.#place() };
    this.#port.postMessage(message, []);
  }

  renewed(): Renewal | undefined {
    for (let newest: Renewal | undefined; ;) {
      const received = receiveMessageOnPort(this.#port);
      if (received === undefined) return newest;
      newest = received.message as Renewal;
    }
  }

  async close(): Promise<void> {
    await this.#worker.terminate();
  }
}
