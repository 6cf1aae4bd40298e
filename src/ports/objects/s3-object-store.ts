/** An ObjectStore in an S3-compatible bucket. It needs only PUT, GET, DELETE and ListObjectsV2. */
import { createHash } from "node:crypto";
import { AwsV4Signer } from "aws4fetch";
import type { CancelSignal } from "../../base/cancellation.ts";
import { CronosError, toCronosError } from "../../base/errors.ts";
import type { ErrorCode } from "../../base/errors.ts";
import { exchange } from "./http-exchange.ts";
import type { HttpResponse } from "./http-exchange.ts";
import type { ObjectNames, ObjectStore } from "./object-store.ts";
import type { S3Location } from "./s3-location.ts";
import { elementTexts, parseListing } from "./s3-xml.ts";

const IDLE_MS = 20_000;

interface S3Request {
  readonly method: "GET" | "PUT" | "DELETE";
  /** The object's name, or undefined for the bucket. */
  readonly name?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  readonly signal: CancelSignal;
}

export interface S3StoreOptions {
  warn(message: string): void;
  readonly idleMs?: number;
}

export class S3ObjectStore implements ObjectStore {
  readonly url: string;
  readonly #location: S3Location;
  readonly #options: S3StoreOptions;
  #hasConditions = true;

  constructor(location: S3Location, options: S3StoreOptions) {
    this.url = location.url;
    this.#location = location;
    this.#options = options;
  }

  async create(name: string, body: Uint8Array, signal: CancelSignal): Promise<boolean> {
    const isConditional = this.#hasConditions;
    if (!isConditional && (await this.read(name, signal)) !== undefined) return false;
    const headers = isConditional ? { "if-none-match": "*" } : {};
    const response = await this.#send({ method: "PUT", name, headers, body, signal });
    if (response.status === 200) return true;
    if (response.status === 412) return false;
    if (response.status !== 501 || !isConditional) throw this.#refusal(`write ${name}`, response);
    const risk = "two servers that write at the same moment may overwrite each other's backup";
    if (this.#hasConditions) this.#options.warn(`${this.url} has no conditional writes: ${risk}`);
    this.#hasConditions = false;
    return this.create(name, body, signal);
  }

  async read(name: string, signal: CancelSignal): Promise<Buffer | undefined> {
    const response = await this.#send({ method: "GET", name, signal });
    if (response.status === 200) return response.body;
    if (response.status === 404 && errorField(response, "Code") === "NoSuchKey") return undefined;
    throw this.#refusal(`read ${name}`, response);
  }

  async list(folder: string, after: string, signal: CancelSignal): Promise<ObjectNames> {
    const prefix = `${this.#location.prefix}${folder}/`;
    const query = { "list-type": "2", prefix, ...(after && { "start-after": prefix + after }) };
    const response = await this.#send({ method: "GET", query, signal });
    const listing = response.status === 200 ? parseListing(String(response.body)) : undefined;
    // Any other page, such as that of a proxy, must not pass for an empty bucket.
    if (listing === undefined) throw this.#refusal("list the objects", response);
    const names = listing.keys
      .filter((key) => key.startsWith(prefix))
      .map((key) => key.slice(prefix.length));
    if (names.length === listing.keys.length) return { names, hasMore: listing.isTruncated };
    throw new CronosError("UNAVAILABLE", `Cannot list ${this.url}: it returns other objects`);
  }

  async remove(name: string, signal: CancelSignal): Promise<void> {
    const response = await this.#send({ method: "DELETE", name, signal });
    const isGone = response.status < 300 || errorField(response, "Code") === "NoSuchKey";
    if (!isGone) throw this.#refusal(`delete ${name}`, response);
  }

  async #send({ method, name, query = {}, body, signal, ...given }: S3Request) {
    const { bucketUrl, prefix, region, accessKeyId, secretAccessKey } = this.#location;
    const { sessionToken } = this.#location;
    const path = name === undefined ? "" : (prefix + name).split("/").map(escape).join("/");
    const search = Object.entries(query).map(([key, value]) => `${key}=${escape(value)}`);
    const url = new URL(`${bucketUrl}${path}${search.length > 0 ? "?" : ""}${search.join("&")}`);
    // The store refuses an upload that does not match its hash.
    const hash = createHash("sha256")
      .update(body ?? "")
      .digest("hex");
    const signed = await new AwsV4Signer({
      method,
      url: url.href,
      headers: { ...given.headers, "x-amz-content-sha256": hash },
      service: "s3",
      region,
      accessKeyId,
      secretAccessKey,
      ...(sessionToken !== undefined && { sessionToken }),
    }).sign();
    const headers = Object.fromEntries<string>(signed.headers);
    if (body !== undefined) headers["content-length"] = String(body.length);
    const { idleMs = IDLE_MS } = this.#options;
    try {
      return await exchange({ method, url, headers, body, idleMs, signal });
    } catch (cause) {
      signal.throwIfAborted();
      const { message, code } = toCronosError(cause);
      const text = `Cannot reach ${this.url} at ${url.origin}: ${message || code}`;
      throw new CronosError("UNAVAILABLE", text, { cause });
    }
  }

  #refusal(action: string, response: HttpResponse): CronosError {
    const { status, headers } = response;
    const reason = [errorField(response, "Code"), errorField(response, "Message")].filter(Boolean);
    const region = headers["x-amz-bucket-region"];
    if (typeof region === "string" && region !== this.#location.region)
      reason.push(`the bucket is in the region ${region}`);
    const cause = reason.join(": ").replace(/\.$/, "") || "this is not a response of S3";
    const text = `Cannot ${action} in ${this.url}: HTTP ${status}, ${cause}`;
    return new CronosError(codeOf(response), text);
  }
}

function codeOf(response: HttpResponse): ErrorCode {
  const { status } = response;
  // 409 is the reply to one of two conditional writes that overlap.
  const mayPass = status >= 500 || [408, 409, 429].includes(status);
  if (mayPass || /^(?:RequestTimeout|IncompleteBody)$/.test(errorField(response, "Code")))
    return "UNAVAILABLE";
  if (status === 401 || status === 403) return "PERMISSION_DENIED";
  return status === 404 ? "NOT_FOUND" : "INVALID_ARGUMENT";
}

function errorField({ body }: HttpResponse, name: string): string {
  const [text = ""] = elementTexts(body.toString("utf8", 0, 4096), name);
  return text.replaceAll(/\p{Cc}+/gu, " ").slice(0, 200);
}

/** Encodes as RFC 3986 does, which the signature requires. */
function escape(text: string): string {
  return encodeURIComponent(text).replaceAll(/[!'()*]/g, (character) => {
    return `%${character.charCodeAt(0).toString(16).toUpperCase()}`;
  });
}
