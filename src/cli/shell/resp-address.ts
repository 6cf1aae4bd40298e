/**
 * Where the server's port of the Redis protocol is. It is not guessed beyond the defaults:
 * another database there would get the password, and the transaction.
 */
import { shownTarget, targetUrl } from "../http-target.ts";
import { Refusal, wrongUse } from "./failures.ts";
import { apiPath } from "./http-link.ts";
import type { RespAddress } from "./resp-connection.ts";
import type { Run } from "./session.ts";

const HTTP_PORT = 8080;
const RESP_PORT = 5484;

/** As the server listens: "host:port"; null or missing if it does not. */
export interface OwnAddresses {
  readonly http?: string | null;
  readonly resp?: string | null;
}

export async function findResp(run: Run): Promise<RespAddress> {
  const { options, link } = run.session;
  if (options.resp !== undefined) return givenResp(options.resp, link.url);
  try {
    const { addresses } = await run.get<{ addresses: OwnAddresses }>(apiPath`server`);
    return respBeside(link.url, addresses);
  } catch (error) {
    // Not every user may ask that.
    if (error instanceof Refusal) return respBeside(link.url, undefined);
    throw error;
  }
}

/** Of --resp: host:port, redis://host:port or rediss://host:port. */
export function givenResp(text: string, http: URL): RespAddress {
  const hasScheme = text.includes("://");
  const url = targetUrl(hasScheme ? text : `redis://${text}`);
  if (!/^rediss?:$/.test(url.protocol) || url.hostname === "") {
    throw wrongUse(`Invalid --resp ${shownTarget(text)}: expected host:port or rediss://host:port`);
  }
  const isTls = hasScheme ? url.protocol === "rediss:" : http.protocol === "https:";
  return { host: hostOf(url), port: Number(url.port || RESP_PORT), isTls };
}

export function respBeside(http: URL, own: OwnAddresses | undefined): RespAddress {
  const isTls = http.protocol === "https:";
  const port = Number(http.port || (isTls ? 443 : 80));
  const needs = "This command needs the Redis protocol";
  if (own !== undefined && !own.resp) throw wrongUse(`${needs}, which the server has switched off`);
  // Behind a proxy, a tunnel or a container's ports, the server's own numbers mean nothing.
  if (port !== (own === undefined ? HTTP_PORT : portOf(own.http))) {
    throw wrongUse(`${needs}: start the shell with --resp HOST:PORT`);
  }
  return { host: hostOf(http), port: own === undefined ? RESP_PORT : portOf(own.resp), isTls };
}

function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[(.*)\]$/, "$1");
}

function portOf(address: string | null | undefined): number {
  return Number(address?.slice(address.lastIndexOf(":") + 1));
}
