/** Clients for imports and exports of collections: of MongoDB, and of CronosDB. */
import { MongoClient } from "mongodb";
import { isError } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import { targetUrl } from "../http-target.ts";
import { serverLogin, serverUrl } from "./server-link.ts";
import type { TransferGiven } from "./transfer-options.ts";

const CONNECT_MS_MAX = 10_000;

export interface MongoGiven extends TransferGiven {
  readonly db?: string;
  readonly namespace?: string;
  readonly mongo?: string;
}

export function isMongoUrl(text: string): boolean {
  return /^mongodb(?:\+srv)?:\/\//.test(text);
}

export function openMongodb(url: string): Promise<MongoClient> {
  return connected(url, "MongoDB");
}

export function openOwnMongo(given: MongoGiven): Promise<MongoClient> {
  return connected(ownUrl(given), "CronosDB; start it with --mongo-addr");
}

function ownUrl(given: MongoGiven): string {
  const { mongo } = given;
  const http = targetUrl(serverUrl(given));
  const { user = "", password = "" } = serverLogin(given) ?? {};
  const login = password === "" ? "" : `${[user, password].map(encodeURIComponent).join(":")}@`;
  const tls = http.protocol === "https:" ? "&tls=true" : "";
  return `mongodb://${login}${mongo ?? `${http.hostname}:27017`}/?directConnection=true${tls}`;
}

async function connected(url: string, what: string): Promise<MongoClient> {
  const shown = url.replace(/\/\/[^/]*@/, "//").replace(/\/?\?.*/, "");
  try {
    return await new MongoClient(url, { serverSelectionTimeoutMS: CONNECT_MS_MAX }).connect();
  } catch (error) {
    const text = `No answer from ${shown} (${what}): ${messageOf(error)}`;
    throw new CronosError("UNAVAILABLE", text, { cause: error });
  }
}

export function messageOf(error: unknown): string {
  return isError(error) ? error.message : String(error);
}
