/**
 * Finds the server's RESP address. Only the default port is ever assumed, because a wrong guess
 * could send the password and the transaction to another database.
 */
import { urlWithoutCredentials, parseServerUrl } from "../http-target.ts";
import { ServerError, usageError } from "./failures.ts";
import { apiPath } from "./shell-http-client.ts";
import type { RespAddress } from "./resp-connection.ts";
import type { CommandContext } from "./session.ts";

const HTTP_PORT = 8080;
const RESP_PORT = 5484;

/**
 * The server's "host:port" listen addresses. An address is null or absent if its protocol is
 * disabled.
 */
export interface ServerListenAddresses {
  readonly http?: string | null;
  readonly resp?: string | null;
}

export async function findRespAddress(run: CommandContext): Promise<RespAddress> {
  const { options, link } = run.session;
  if (options.resp !== undefined) return parseRespFlag(options.resp, link.url);
  try {
    const { addresses } = await run.get<{ addresses: ServerListenAddresses }>(apiPath`server`);
    return inferRespAddress(link.url, addresses);
  } catch (error) {
    // Fall back to the default port, because the user may lack permission to read the addresses.
    if (error instanceof ServerError) return inferRespAddress(link.url, undefined);
    throw error;
  }
}

/** Parses the value of --resp: host:port, redis://host:port or rediss://host:port. */
export function parseRespFlag(text: string, http: URL): RespAddress {
  const hasScheme = text.includes("://");
  const url = parseServerUrl(hasScheme ? text : `redis://${text}`);
  if (!/^rediss?:$/.test(url.protocol) || url.hostname === "") {
    throw usageError(
      `Invalid --resp ${urlWithoutCredentials(text)}: expected host:port or rediss://host:port`,
    );
  }
  const isTls = hasScheme ? url.protocol === "rediss:" : http.protocol === "https:";
  return { host: hostOf(url), port: Number(url.port || RESP_PORT), isTls };
}

export function inferRespAddress(http: URL, own: ServerListenAddresses | undefined): RespAddress {
  const isTls = http.protocol === "https:";
  const port = Number(http.port || (isTls ? 443 : 80));
  const needs = "This command needs the Redis protocol";
  if (own !== undefined && !own.resp)
    throw usageError(`${needs}, which the server has switched off`);
  // Require --resp if the HTTP port is not the server's own. The server is then behind a proxy,
  // tunnel or port mapping, where the ports that it reports are not usable.
  if (port !== (own === undefined ? HTTP_PORT : portOf(own.http))) {
    throw usageError(`${needs}: start the shell with --resp HOST:PORT`);
  }
  return { host: hostOf(http), port: own === undefined ? RESP_PORT : portOf(own.resp), isTls };
}

function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[(.*)\]$/, "$1");
}

function portOf(address: string | null | undefined): number {
  return Number(address?.slice(address.lastIndexOf(":") + 1));
}
