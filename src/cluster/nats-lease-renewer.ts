/** The connection over which a StallWatchdog renews the lease. */
import { connectFirstNatsServer } from "../log/jetstream/connect-nats.ts";
import type { NatsCredentials, NatsOptions } from "../log/jetstream/connect-nats.ts";
import { NatsShardStream } from "../log/jetstream/nats-shard-stream.ts";
import type { ShardStreamSettings } from "../log/jetstream/stream-config.ts";
import { repeatHeartbeat } from "./nats-peer-messaging.ts";
import type { SentHeartbeat } from "./nats-peer-messaging.ts";
import type { LeaseRenewerConnection } from "./stall-watchdog.ts";

/**
 * The connection options of the lease renewal thread. They are plain data, so that they can be sent
 * between threads.
 */
export interface LeaseRenewerOptions extends ShardStreamSettings, Omit<NatsOptions, "credentials"> {
  /**
   * The NATS servers, starting with the one that the main thread uses. The renewal thread connects
   * only to that one, so that it cannot keep the lease alive while the main thread's server is
   * isolated.
   */
  readonly servers: readonly [string, ...string[]];
  readonly login: NatsCredentials | undefined;
  readonly news: readonly SentHeartbeat[];
}

export async function connectLeaseRenewer(
  options: LeaseRenewerOptions,
): Promise<LeaseRenewerConnection> {
  const { servers, login, news } = options;
  const credentials = login && (() => login);
  const connection = await connectFirstNatsServer(servers, { ...options, credentials });
  const publishHeartbeats = (): void => {
    for (const heartbeat of news) repeatHeartbeat(connection, heartbeat);
  };
  const close = () => connection.close();
  try {
    return {
      leases: await NatsShardStream.open(connection, options),
      repeatHeartbeat: publishHeartbeats,
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}
