/** Opens MongoDB driver connections to MongoDB and to CronosDB, for imports and exports. */
import { MongoClient } from "mongodb";
import { isError } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import { parseServerUrl } from "../http-target.ts";
import { serverLogin, serverUrl } from "./transfer-http-client.ts";
import type { TransferFlags } from "./transfer-options.ts";

const CONNECT_MS_MAX = 10_000;

export interface MongoTransferFlags extends TransferFlags {
  readonly db?: string;
  readonly namespace?: string;
  readonly mongo?: string;
}

export function isMongoUrl(text: string): boolean {
  return /^mongodb(?:\+srv)?:\/\//.test(text);
}

export function openMongodb(url: string): Promise<MongoClient> {
  return connected(url, "MongoDB", CONNECT_MS_MAX);
}

export async function openCronosMongoClient(
  given: MongoTransferFlags,
  waitMs = CONNECT_MS_MAX,
): Promise<MongoClient> {
  const url = cronosMongoUrl(given);
  const client = await connected(url, "CronosDB; start it with --mongo-addr", waitMs);
  // Check that the server is CronosDB. The default port may belong to a local MongoDB, which is
  // often the source.
  const about = await client
    .db("admin")
    .command({ buildInfo: 1 })
    .catch(() => undefined);
  if (about === undefined || about["gitVersion"] === "cronosdb") return client;
  await client.close();
  const expected = "expected CronosDB; pass its --mongo-addr as --mongo host:port";
  throw new CronosError("INVALID_ARGUMENT", `${displayUrl(url)} is MongoDB: ${expected}`);
}

function cronosMongoUrl(given: MongoTransferFlags): string {
  const { mongo } = given;
  const http = parseServerUrl(serverUrl(given));
  const { user = "", password = "" } = serverLogin(given) ?? {};
  const login = password === "" ? "" : `${[user, password].map(encodeURIComponent).join(":")}@`;
  const tls = http.protocol === "https:" ? "&tls=true" : "";
  return `mongodb://${login}${mongo ?? `${http.hostname}:27017`}/?directConnection=true${tls}`;
}

function displayUrl(url: string): string {
  return url.replace(/\/\/[^/]*@/, "//").replace(/\/?\?.*/, "");
}

async function connected(url: string, what: string, waitMs: number): Promise<MongoClient> {
  try {
    return await new MongoClient(url, { serverSelectionTimeoutMS: waitMs }).connect();
  } catch (error) {
    const text = `No answer from ${displayUrl(url)} (${what}): ${mongoErrorMessage(error)}`;
    throw new CronosError("UNAVAILABLE", text, { cause: error });
  }
}

export function mongoErrorMessage(error: unknown): string {
  return isError(error) ? error.message : String(error);
}
