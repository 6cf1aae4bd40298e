/**
 * The HTTP client for imports and exports. It retries requests after a lost connection or status
 * 503, which is safe because imports are idempotent.
 *
 * The class also connects to third-party servers, so it never reads a password from the
 * environment. It sends only the credentials that it is given.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { systemErrorCode } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import { backoffMs } from "../../ports/backoff.ts";
import { extractErrorMessage } from "../http-client-response.ts";
import type { HttpClientResponse } from "../http-client-response.ts";
import { HttpClient } from "../http-client.ts";
import type { HttpRequest } from "../http-client.ts";
import { resolveLogin, parseServerUrl } from "../http-target.ts";
import type { Login } from "../http-target.ts";
import { ConnectionError } from "../connection-error.ts";
import { parseRateLimitWaitMs } from "./rate-wait.ts";
import { throwIfResponseTruncated, mergeQueryChunks } from "./merge-query-chunks.ts";

const RETRIES_MAX = 5;
const backoff = { firstMs: 500, maxMs: 8000 };
const QUERY_PATH = "/query";

/**
 * The address and credentials of a server. The address defaults to CRONOS_URL, then to localhost.
 */
export interface ServerConnectionOptions {
  readonly server?: string;
  readonly user?: string;
  readonly password?: string;
  /** CRONOS_PASSWORD, which applies if neither a flag nor the URL has a password. */
  readonly defaultPassword?: string | undefined;
}

export type TransferRequest = Omit<HttpRequest, "path">;

export function serverUrl({ server }: ServerConnectionOptions): string {
  return server ?? process.env["CRONOS_URL"] ?? "http://127.0.0.1:8080";
}

export function serverLogin(connectionOptions: ServerConnectionOptions): Login | undefined {
  return resolveLogin(parseServerUrl(serverUrl(connectionOptions)), connectionOptions, {
    CRONOS_PASSWORD: connectionOptions.defaultPassword,
  });
}

export class TransferHttpClient {
  readonly #client: HttpClient;
  readonly #displayAddress: string;

  constructor(connectionOptions: ServerConnectionOptions) {
    this.#client = new HttpClient(serverUrl(connectionOptions), {
      login: serverLogin(connectionOptions),
    });
    this.#displayAddress = this.#client.displayAddress;
  }

  /**
   * Returns the response, even with an error status. It retries after a rate limit, and throws
   * LIMIT_EXCEEDED for other limits.
   */
  async request(path: string, given: TransferRequest = {}): Promise<HttpClientResponse> {
    for (;;) {
      const answer = await this.#sendWithRetries(path, given);
      if (answer.status !== 429) return answer;
      const reason = extractErrorMessage(await answer.text());
      const waitMs = parseRateLimitWaitMs(reason);
      if (waitMs !== undefined) await sleep(waitMs);
      else throw new CronosError("LIMIT_EXCEEDED", `${this.#displayAddress} answers ${reason}`);
    }
  }

  async #sendWithRetries(path: string, given: TransferRequest): Promise<HttpClientResponse> {
    // InfluxDB also takes the user and password from the parameters `u` and `p`.
    const { u, p } = Object.fromEntries(this.#client.url.searchParams);
    const query = { u, p, chunked: path === QUERY_PATH || undefined, ...given.query };
    const headers = { "accept-encoding": "gzip", ...given.headers };
    for (let retries = 0; ; retries++) {
      const isLast = retries === RETRIES_MAX;
      try {
        const answer = await this.#client.send({ ...given, path, query, headers });
        if (answer.status !== 503 || isLast) return answer;
        await answer.text();
      } catch (error) {
        // A refused connection is not retried, because the address is probably wrong.
        const isLost =
          error instanceof ConnectionError && systemErrorCode(error.cause) !== "ECONNREFUSED";
        if (isLast || !isLost) throw error;
      }
      await sleep(backoffMs(backoff, retries));
    }
  }

  /** Returns the response body as text. Throws the server's error if the request fails. */
  async text(path: string, request: TransferRequest = {}): Promise<string> {
    const answer = await this.request(path, request);
    const text = await answer.text();
    if (answer.ok) return path === QUERY_PATH ? mergeQueryChunks(text, this.#displayAddress) : text;
    throw this.toError(answer.status, text);
  }

  /** Yields the lines of the response, with backpressure. */
  async *lines(
    path: string,
    request: TransferRequest = {},
  ): AsyncGenerator<string, void, undefined> {
    const answer = await this.request(path, request);
    if (!answer.ok) throw this.toError(answer.status, await answer.text());
    let last = "";
    for await (const lines of answer.lines()) {
      last = lines.findLast((line) => line !== "") ?? last;
      yield* lines;
    }
    if (path === QUERY_PATH) throwIfResponseTruncated(last, this.#displayAddress);
  }

  toError(status: number, text: string): CronosError {
    const reason = extractErrorMessage(text);
    if (status === 401) {
      const expected = "say --user and --password (CronosDB only), or http://user:password@host";
      return new CronosError(
        "UNAUTHENTICATED",
        `${this.#displayAddress} refuses the user: ${expected}`,
      );
    }
    const code = status === 403 ? "PERMISSION_DENIED" : "INVALID_ARGUMENT";
    return new CronosError(
      status >= 500 ? "UNAVAILABLE" : code,
      `${this.#displayAddress} answers ${reason}`,
    );
  }
}
