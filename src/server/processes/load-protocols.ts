/**
 * Preloads the gateway's code (gateway.ts) while the process is still a follower. After a takeover,
 * loading it would block the requests that have waited for the new leader.
 */
import type { ServerConfig } from "../config/server-config.ts";

export async function preloadProtocolModules({ grpc, http, mongo }: ServerConfig): Promise<void> {
  await Promise.all([
    grpc && import("../../protocols/grpc/listen.ts"),
    http && import("../../protocols/http/http-server.ts"),
    http && import("../../protocols/http/routes/publish-routes.ts"),
    http && import("../../protocols/http/routes/subscribe-routes.ts"),
    http && import("../../protocols/http/routes/operation-routes.ts"),
    http && import("../../protocols/http/influx/write-routes.ts"),
    mongo && import("../../protocols/mongo/listen.ts"),
    mongo && import("../../protocols/mongo/commands.ts"),
  ]);
  if (grpc === undefined) return;
  const proto = await import("../../protocols/grpc/messages/proto-file.ts");
  for (const name of proto.serviceNames) proto.serviceDefinition(name);
}
