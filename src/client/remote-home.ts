/** Finds the name of the user's home namespace. Only workers need it, so connect() does not ask. */
import { isCronosError } from "../base/errors.ts";
import { globalNamespace } from "../engine/common/session-namespace.ts";
import type { HomeNamespace } from "../jobs/job-store.ts";
import type { DataValueMessage } from "../protocols/grpc/messages/messages.ts";
import type { RpcClient } from "./rpc-client.ts";

export class RemoteHomeNamespace implements HomeNamespace {
  readonly #calls: Pick<RpcClient, "call">;
  #name: string | undefined;

  constructor(calls: Pick<RpcClient, "call">) {
    this.#calls = calls;
  }

  get name(): string {
    return this.#name ?? globalNamespace.name;
  }

  load(): Promise<void> | undefined {
    return this.#name === undefined ? this.#ask() : undefined;
  }

  /** A server of 0.2.0 or earlier replies without a name, or does not know the rpc. */
  async #ask(): Promise<void> {
    try {
      const request = { operation: "home" };
      // Like a blocking call, this one must not delay close().
      const reply = await this.#calls.call<DataValueMessage>("DataService", "Locate", request, {
        mayBlock: true,
      });
      if (reply.text) this.#name = reply.text;
    } catch (error) {
      if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
    }
  }
}
