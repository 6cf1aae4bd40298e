/** Opens RESP connections to Redis and to CronosDB, for imports and exports of keys. */
import { CronosError } from "../../base/errors.ts";
import {
  baseNamespacePath,
  databaseNumberFromPath,
  DATABASES_PER_NAMESPACE,
} from "../../models/namespaces/databases.ts";
import { urlWithoutCredentials, parseServerUrl } from "../http-target.ts";
import { PipelinedRespClient } from "./pipelined-resp-client.ts";
import type { RespEndpoint } from "./pipelined-resp-client.ts";
import { serverLogin, serverUrl } from "./transfer-http-client.ts";
import type { TransferFlags } from "./transfer-options.ts";

export interface RedisTransferFlags extends TransferFlags {
  readonly resp?: string;
  readonly namespace?: string;
  readonly db?: string;
}

export function isRedisUrl(text: string): boolean {
  return /^rediss?:\/\//.test(text);
}

/** Returns the database number from `--db`, or otherwise from the URL. The default is 0. */
export function redisDatabaseNumber(urlOrPath: string, db?: string): number {
  const text = db ?? (isRedisUrl(urlOrPath) ? parseServerUrl(urlOrPath).pathname.slice(1) : "");
  if (/^\d{0,9}$/.test(text)) return Number(text);
  const what = db === undefined ? "database" : "--db";
  throw new CronosError("INVALID_ARGUMENT", `Invalid ${what} ${text}: expected a number`);
}

/**
 * Like redisDatabaseNumber(), but returns undefined if no database is specified, in which case all
 * are copied.
 */
export function redisDatabaseNumberIfGiven(
  urlOrPath: string,
  given: RedisTransferFlags,
): number | undefined {
  const isInUrl = isRedisUrl(urlOrPath) && parseServerUrl(urlOrPath).pathname.length > 1;
  const isNamed =
    isInUrl || given.db !== undefined || databaseNumberFromPath(given.namespace ?? "") > 0;
  return isNamed ? redisDatabaseNumber(urlOrPath, given.db) : undefined;
}

/** A note for users who expect `--db` to select the database on both sides. */
export function databaseRenumberedMessage(from: number, to: number): string {
  const other = `--namespace global..db${Math.min(Math.max(from, to), DATABASES_PER_NAMESPACE - 1)}`;
  return `Database ${from} goes into database ${to}; ${other} selects another one in CronosDB`;
}

export async function openRedis(url: string, db?: string): Promise<PipelinedRespClient> {
  if (!isRedisUrl(url)) {
    const text = `Invalid url ${urlWithoutCredentials(url)}: expected redis://host:6379`;
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  const database = redisDatabaseNumber(url, db);
  const link = await PipelinedRespClient.open(respEndpointOf(parseServerUrl(url), 6379));
  if (database > 0) await link.requestOrClose(["SELECT", database]);
  return link;
}

/** Connects to CronosDB over RESP, by default on the host of its HTTP interface. */
export async function openCronosRespClient(
  given: RedisTransferFlags,
  { createsNamespace }: { readonly createsNamespace: boolean },
): Promise<PipelinedRespClient> {
  const http = parseServerUrl(serverUrl(given));
  const url = parseServerUrl(given.resp ?? `${http.protocol}//${http.hostname}:5484`);
  const { user, password } = serverLogin(given) ?? {};
  const { namespace } = given;
  const isTls = http.protocol === "https:";
  const link = await PipelinedRespClient.open({
    ...respEndpointOf(url, 5484),
    isTls,
    user,
    password,
  });
  if (namespace === undefined) return link;
  // Ignore errors, because the namespace may already exist. NAMESPACE USE reports any other
  // problem.
  if (createsNamespace) await link.run([["NAMESPACE", "CREATE", baseNamespacePath(namespace)]]);
  await link.requestOrClose(["NAMESPACE", "USE", namespace]);
  return link;
}

export function respEndpointOf(url: URL, port: number): RespEndpoint {
  const [user, password] = [url.username, url.password].map(decodeURIComponent);
  return {
    host: url.hostname.replace(/^\[(.*)\]$/, "$1"),
    port: url.port === "" ? port : Number(url.port),
    isTls: url.protocol === "rediss:",
    user: user === "" ? undefined : user,
    password: password === "" ? undefined : password,
  };
}
