/**
 * Opens a shard's two JetStream streams: one for the log, and one for the pieces of records that
 * are too large for a single message.
 */
import { jetstreamManager } from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/transport-node";
import { RealClock } from "../../ports/real-clock.ts";
import { NatsShardStream } from "./nats-shard-stream.ts";
import type { NatsStreamOptions } from "./nats-shard-stream.ts";
import { NATS_REQUEST_TIMEOUT_MS } from "./shard-stream.ts";
import type { ShardStream } from "./shard-stream.ts";
import { MessageSplittingStream } from "./splitting-stream.ts";
import { streamNameOf } from "./stream-config.ts";

export interface NatsLogStream {
  readonly stream: ShardStream;
  /** The creation time, which distinguishes the stream from a deleted one with the same name. */
  readonly madeAt: string;
}

/** Creates the log's stream if necessary. Throws UNAVAILABLE, INVALID_ARGUMENT. */
export async function openNatsLogStream(
  connection: NatsConnection,
  options: NatsStreamOptions,
): Promise<NatsLogStream> {
  const log = await NatsShardStream.open(connection, options);
  const shard = `${options.shard}-parts`;
  const open = () => NatsShardStream.open(connection, { ...options, shard });
  const exists = async (): Promise<boolean> => {
    const timeout = options.timeoutMs ?? NATS_REQUEST_TIMEOUT_MS;
    const { streams } = await jetstreamManager(connection, { timeout, checkAPI: false });
    return streams.info(streamNameOf(shard, options)).then(Boolean, () => false);
  };
  const stream = new MessageSplittingStream(log, { open, exists }, new RealClock());
  return { stream, madeAt: log.madeAt };
}
