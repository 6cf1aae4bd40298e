/** Starts the MongoDB listener with the server's settings, in any of the server's processes. */
import type { MongoListener, MongoListenOptions } from "../protocols/mongo/listen.ts";
import type { ListenAddress } from "./config/listen-address.ts";
import type { ListenerDependencies } from "./server.ts";

type Context = Pick<
  ListenerDependencies,
  "engine" | "clock" | "log" | "config" | "clients" | "tls"
> &
  Pick<MongoListenOptions, "openPort" | "leader" | "cluster" | "relayLink" | "onAnswered">;

export async function listenForMongo(
  address: ListenAddress,
  { log, config, ...context }: Context,
): Promise<MongoListener> {
  const [{ listenMongo }, { mongoCommands }] = await Promise.all([
    import("../protocols/mongo/listen.ts"),
    import("../protocols/mongo/commands.ts"),
  ]);
  return listenMongo({
    ...context,
    ...address,
    commands: mongoCommands,
    publicAddress: config.mongoPublicAddress,
    setName: config.mongoReplicaSet,
    isolation: config.mongoIsolation,
    hasFailPoints: config.hasMongoFailPoints,
    memoryBytes: () => process.memoryUsage.rss(),
    onFault: (fault, command) => log.error({ err: fault, command }, "A command failed"),
  });
}
