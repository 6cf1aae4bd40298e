/**
 * Routes HTTP requests in the process of a shard other than the meta shard. Probes and high-volume
 * requests (events, subscriptions, acknowledgements and points) are served locally. All other
 * requests are proxied to the meta shard.
 */
import type { IncomingMessage, Server } from "node:http";
import { parseSeriesCredentials } from "../../engine/series/access/series-credentials.ts";
import type { MetaShardConnector } from "../leader-connector.ts";
import { proxyRequests } from "./proxy-requests.ts";
import type { UpstreamServer } from "./proxy-requests.ts";
import { createPlaceLookup, urlPatternOf } from "./route-places.ts";
import type { PlacedRoutes } from "./route-places.ts";
import type { Route } from "./route.ts";

const pointPaths = /^\/(?:api\/v2\/)?write(?:\?|$)/;
const noParameters = new Map<string, string>();

export interface GatewayMetaShardConnector extends MetaShardConnector {
  /**
   * Returns whether points can be written locally. They cannot if the meta shard must see every
   * line, or has information that this process lacks.
   */
  takesPoints(): boolean;
  /**
   * Returns whether the meta shard's process is responding, so that probes need not block on it.
   */
  isAwake(): Promise<boolean>;
}

interface GatewayRoutes extends PlacedRoutes {
  readonly routes: readonly Route[];
  readonly web?: UpstreamServer["web"];
}

export function routeGatewayRequests(
  server: Server,
  route: GatewayMetaShardConnector,
  options: GatewayRoutes,
): void {
  const { web, routes } = options;
  const placeOf = createPlaceLookup(options);
  const served = routes.flatMap(({ operation, method, path }) => {
    return operation === undefined ? [] : { method, pattern: urlPatternOf(path) };
  });
  const to = { route, name: "The process of shard 0", web };
  proxyRequests(server, to, (request, url, { answer, pass }) => {
    const place = placeOf(url);
    if (place === "process") return answer();
    // If the meta shard is unresponsive, the local readiness probe reports that.
    if (place === "node") return void route.isAwake().then((is) => (is ? pass() : answer()));
    const { method } = request;
    const isPoints = method === "POST" && pointPaths.test(url) && route.takesPoints();
    const isFrequent =
      isPoints || served.some((each) => each.method === method && each.pattern.test(url));
    return isFrequent && canAuthenticateLocally(request) ? answer() : pass();
  });
}

/**
 * Returns whether this process can authenticate the request. Only the meta shard knows browser
 * sessions and API keys.
 */
function canAuthenticateLocally({ headers }: IncomingMessage): boolean {
  const { cookie, origin, authorization } = headers;
  if (cookie !== undefined || origin !== undefined) return false;
  const { kind } = parseSeriesCredentials(noParameters, authorization);
  return kind === "none" || kind === "password";
}
