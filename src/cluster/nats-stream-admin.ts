/** The JetStream requests of stream-reconciler.ts. */
import { jetstreamManager } from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/transport-node";
import { CronosError } from "../base/errors.ts";
import type { StreamAdmin } from "./stream-reconciler.ts";

/**
 * The timeout for changing a stream. It is long because the servers must agree on the change before
 * they respond.
 */
const CHANGE_MS_MAX = 10_000;

export function createNatsStreamAdmin(connection: NatsConnection): StreamAdmin {
  const timeout = CHANGE_MS_MAX;
  return {
    // Send the raw JetStream request, because the client library has no method for it.
    async replaceCopy(stream, peer) {
      const subject = `$JS.API.STREAM.PEER.REMOVE.${stream}`;
      const answer = await connection.request(subject, JSON.stringify({ peer }), { timeout });
      const { error } = answer.json<{ readonly error?: { readonly description: string } }>();
      if (error !== undefined) throw new CronosError("UNAVAILABLE", error.description);
    },
    async setCopies(stream, count) {
      const { streams } = await jetstreamManager(connection, { timeout, checkAPI: false });
      await streams.update(stream, { num_replicas: count });
    },
  };
}
