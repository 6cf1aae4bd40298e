/** Describes a client's current request to the scheduler. */
import { keyToBytes } from "../base/key.ts";
import { requestOrigin } from "../ports/request-origin.ts";
import type { Work, WorkDescription } from "../ports/stall-detector.ts";
import type { Client } from "./clients.ts";

export class ClientWork implements Work {
  readonly #client: Client;

  constructor(client: Client) {
    this.#client = client;
  }

  /** The calls and requests of one gRPC or HTTP connection are separate clients with one address. */
  get client(): string {
    return this.#client.remoteAddress;
  }

  get origin(): string {
    return requestOrigin(this.client, this.#operation);
  }

  get isWaiting(): boolean {
    return this.#client.isWaiting;
  }

  describe(): WorkDescription {
    const { protocol, userName, remoteAddress } = this.#client;
    const user = keyToBytes(userName).toString();
    return {
      operation: this.#operation,
      client: `${user} at ${remoteAddress} (${protocol})`,
    };
  }

  get #operation(): string {
    return this.#client.operation ?? String(this.#client.facts["cmd"]);
  }
}
