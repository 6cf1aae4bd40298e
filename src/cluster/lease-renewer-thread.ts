/**
 * Starts and controls the worker thread that renews the lease during stalls
 * (server/lease-thread.ts).
 */
import { MessageChannel, receiveMessageOnPort, Worker } from "node:worker_threads";
import type { MessagePort } from "node:worker_threads";
import { onBusy } from "../ports/busy-signal.ts";
import type { LeaseRenewal, BackgroundLeaseRenewer } from "./lease-claim.ts";
import type { LeaseRenewerOptions } from "./nats-lease-renewer.ts";

/**
 * The message that the renewal thread receives each time the main thread signals that it is
 * running. It is null when the lease has ended.
 */
export type LeaseHeartbeatMessage = {
  readonly held: LeaseRenewal;
  readonly place: LeaseRenewerOptions;
} | null;

export class LeaseRenewerThread implements BackgroundLeaseRenewer {
  readonly #worker: Worker;
  readonly #port: MessagePort;
  readonly #getOptions: () => LeaseRenewerOptions;
  readonly #stopListening = onBusy(() => this.#port.postMessage("busy", []));

  constructor(
    program: string,
    getOptions: () => LeaseRenewerOptions,
    warn?: (message: string) => void,
  ) {
    // renewed() polls the port synchronously instead of using a listener. After the event loop was
    // blocked, the worker's renewals must be read before any other event handler finds the lease
    // expired.
    const { port1, port2 } = new MessageChannel();
    this.#port = port1;
    this.#getOptions = getOptions;
    this.#worker = new Worker(program, { workerData: port2, transferList: [port2] });
    this.#worker.on("error", (error) => {
      warn?.(`The lease is no longer renewed during long operations: ${String(error)}`);
    });
    this.#worker.unref();
  }

  beat(held: LeaseRenewal | undefined): void {
    const message: LeaseHeartbeatMessage =
      held === undefined ? null : { held, place: this.#getOptions() };
    this.#port.postMessage(message, []);
  }

  renewed(): LeaseRenewal | undefined {
    for (let newest: LeaseRenewal | undefined; ;) {
      const received = receiveMessageOnPort(this.#port);
      if (received === undefined) return newest;
      newest = received.message as LeaseRenewal;
    }
  }

  async close(): Promise<void> {
    this.#stopListening();
    await this.#worker.terminate();
  }
}
