/** Implements probing and switching of NATS servers for switch-broker.ts. */
import { jetstreamManager } from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/transport-node";
import { connectFirstNatsServer } from "../log/jetstream/connect-nats.ts";
import type { PreferredNatsServer } from "../log/jetstream/connect-nats.ts";
import { isStreamMissing } from "../log/jetstream/ensure-stream.ts";
import { natsHostAndPort } from "../log/jetstream/nats-address.ts";
import { NATS_REQUEST_TIMEOUT_MS } from "../log/jetstream/shard-stream.ts";
import { streamNameOf } from "../log/jetstream/stream-config.ts";
import type { BrokerConnectionOptions } from "./broker-report.ts";
import type { BrokerSwitcher } from "./switch-broker.ts";
import { hasQuorum } from "./reported-stream-state.ts";

/**
 * Creates the switcher for `connection`. It selects a server by changing `preference` and
 * reconnecting, so `preference` must be the object with which the connection was created.
 */
export function createNatsBrokerSwitcher(
  connection: NatsConnection,
  options: BrokerConnectionOptions,
  preference: PreferredNatsServer,
): BrokerSwitcher {
  const { servers, shard, timeoutMs: timeout = NATS_REQUEST_TIMEOUT_MS } = options;
  const answersOver = async (over: NatsConnection): Promise<boolean> => {
    try {
      const { streams } = await jetstreamManager(over, { timeout, checkAPI: false });
      return hasQuorum((await streams.info(streamNameOf(`${shard}-lease`, options))).cluster);
    } catch (error) {
      return isStreamMissing(error);
    }
  };
  return {
    servers: servers.map(natsHostAndPort),
    current: () => (connection.isClosed() ? undefined : connection.getServer()),
    answers: () => answersOver(connection),
    async probe(server) {
      const other = await connectFirstNatsServer([server, ...servers], options).catch(
        () => undefined,
      );
      if (other === undefined) return "unreachable";
      return (await answersOver(other).finally(() => other.close())) ? "answers" : "connects";
    },
    moveTo(server) {
      preference.next = server;
      return connection.reconnect();
    },
  };
}
