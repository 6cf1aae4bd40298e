/**
 * In a process of a shard other than the meta shard: answered here are the requests that programs
 * send all the time, with events, acknowledgements and points. The meta shard answers the rest.
 */
import type { IncomingMessage, Server } from "node:http";
import { seriesCredentials } from "../../engine/auth/series-credentials.ts";
import type { MetaRoute } from "../leader-route.ts";
import { passRequests } from "./pass-requests.ts";
import type { OtherServer } from "./pass-requests.ts";

const ofEvents = /^\/api\/v1\/(?:topics\/[^/?]+\/events(?:\/batch)?|deliveries\/[^?]+)(?:\?|$)/;
const ofPoints = /^\/(?:api\/v2\/)?write(?:\?|$)/;
const noParameters = new Map<string, string>();

export interface FrontRoute extends MetaRoute {
  /** False: the meta shard must see all lines, or knows more than this process. */
  takesPoints(): boolean;
}

export function frontRequests(server: Server, route: FrontRoute, web: OtherServer["web"]): void {
  passRequests(server, { route, name: "The process of shard 0", web }, (request, url, answer) => {
    const isHere =
      isOfProgram(request) && (ofEvents.test(url) || (ofPoints.test(url) && route.takesPoints()));
    if (isHere) answer();
    return isHere;
  });
}

/** Only the meta shard has the logins of browsers, and API keys. */
function isOfProgram({ method, headers }: IncomingMessage): boolean {
  const { cookie, origin, authorization } = headers;
  if (method !== "POST" || cookie !== undefined || origin !== undefined) return false;
  const { kind } = seriesCredentials(noParameters, authorization);
  return kind === "none" || kind === "password";
}
