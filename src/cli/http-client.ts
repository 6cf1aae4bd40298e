/**
 * The HTTP client for all commands. It uses node:http because fetch() needs twice the CPU time for
 * a large body. It never retries a request that may change data. It sends only the credentials
 * passed to it, and only to the origin of its URL.
 */
import { once } from "node:events";
import * as http from "node:http";
import { systemErrorCode } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";
import { HttpClientResponse } from "./http-client-response.ts";
import { urlWithoutCredentials, parseServerUrl } from "./http-target.ts";
import type { Login } from "./http-target.ts";
import {
  CONNECT_MS_MAX,
  KEEP_ALIVE_MS,
  ConnectionError,
  describeConnectionError,
} from "./connection-error.ts";

const IDLE_TIMEOUT_MS = 300_000;
const REDIRECTS_MAX = 5;

export type QueryParameters = Readonly<Record<string, string | number | boolean | undefined>>;

export interface HttpRequest {
  /** Default: POST with a body, otherwise GET. */
  readonly method?: "GET" | "POST" | "PUT" | "DELETE";
  readonly path: string;
  readonly query?: QueryParameters;
  readonly headers?: Readonly<Record<string, string>>;
  /** An object other than a Buffer or URLSearchParams is sent as JSON. */
  readonly body?: object | string | undefined;
  readonly signal?: AbortSignal;
  /**
   * The timeout for the start of the response. `silenceMs` is the timeout between chunks. 0
   * disables either.
   */
  readonly answerMs?: number;
  readonly silenceMs?: number;
  /** The maximum number of redirects to follow. */
  readonly redirects?: number;
}

interface ClientOptions {
  readonly login?: Login | undefined;
  /** The options for a dedicated connection pool. By default, the global agent is used. */
  readonly pool?: http.AgentOptions;
}

export class HttpClient {
  readonly url: URL;
  /** The server's address without credentials, for use in messages. */
  displayAddress: string;
  login: Login | undefined;
  readonly #pool: http.AgentOptions | undefined;
  #agent: http.Agent | undefined;

  /** Throws INVALID_ARGUMENT if `address` is not a valid HTTP address. */
  constructor(address: string, { login, pool }: ClientOptions = {}) {
    this.url = parseServerUrl(address);
    this.displayAddress = urlWithoutCredentials(address).replace(/\?.*/, "");
    this.login = login;
    this.#pool = pool;
    if (/^https?:$/.test(this.url.protocol)) return;
    const expected = "that of the HTTP interface, as http://host:8080";
    throw new CronosError(
      "INVALID_ARGUMENT",
      `Invalid URL ${this.displayAddress}: expected ${expected}`,
    );
  }

  /**
   * Sends a request and returns the response, whatever its status. Throws ConnectionError or the
   * signal's abort reason.
   */
  async send(httpRequest: HttpRequest): Promise<HttpClientResponse> {
    const { body, signal, silenceMs = IDLE_TIMEOUT_MS, redirects = REDIRECTS_MAX } = httpRequest;
    const request = { method: body === undefined ? "GET" : "POST", ...httpRequest } as const;
    const message = await this.#exchange(request);
    const { statusCode: status = 0, headers } = message;
    const moves = request.method === "GET" ? [301, 302, 303, 307, 308] : [307, 308];
    if (redirects === 0 || headers.location === undefined || !moves.includes(status)) {
      return new HttpClientResponse(message, { shown: this.displayAddress, signal, silenceMs });
    }
    message.destroy();
    const { origin, pathname, search } = new URL(headers.location, this.url);
    const next = new HttpClient(origin, origin === this.url.origin ? { login: this.login } : {});
    return next.send({
      ...httpRequest,
      path: pathname + search,
      query: {},
      redirects: redirects - 1,
    });
  }

  close(): void {
    this.#agent?.destroy();
  }

  async #exchange(httpRequest: HttpRequest): Promise<http.IncomingMessage> {
    const { method, signal, answerMs = IDLE_TIMEOUT_MS } = httpRequest;
    const sent = await this.#start(httpRequest);
    let isConnected = false;
    let timer: NodeJS.Timeout | undefined;
    const limit = (ms: number): void => {
      clearTimeout(timer);
      const end = () => sent.destroy(new Error(`nothing came for ${ms / 1000} s`));
      if (ms > 0) timer = setTimeout(end, ms);
    };
    const connected = (): void => {
      isConnected = true;
      limit(answerMs);
    };
    sent.once("socket", (socket) => {
      socket.setKeepAlive(true, KEEP_ALIVE_MS);
      if (!socket.connecting) return connected();
      limit(CONNECT_MS_MAX);
      socket.once(this.url.protocol === "https:" ? "secureConnect" : "connect", connected);
    });
    try {
      return ((await once(sent, "response")) as [http.IncomingMessage])[0];
    } catch (error) {
      signal?.throwIfAborted();
      if (method === "GET" && sent.reusedSocket && systemErrorCode(error) === "ECONNRESET") {
        return await this.#exchange(httpRequest);
      }
      const unknownOutcomeHint =
        isConnected && method !== "GET" ? "; the command may have been run" : "";
      throw new ConnectionError(
        `No answer from ${this.displayAddress}: ${describeConnectionError(error)}${unknownOutcomeHint}`,
        error,
      );
    } finally {
      clearTimeout(timer);
    }
  }

  async #start({ method, path, query = {}, headers, body, signal }: HttpRequest) {
    const { protocol, origin, pathname } = this.url;
    const { Agent, request } = protocol === "https:" ? await import("node:https") : http;
    if (this.#pool !== undefined) this.#agent ??= new Agent(this.#pool);
    const given = Object.entries(query).filter(([, value]) => value !== undefined);
    const search = new URLSearchParams(
      given.map(([name, value]) => [name, String(value)] as [string, string]),
    );
    const [type, content] = body === undefined ? [] : contentOf(body);
    const sent = request(origin, {
      agent: this.#agent,
      method,
      // Concatenate the path, because URL would normalize an id such as "..". The base path is kept
      // for servers behind a proxy.
      path: pathname.replace(/\/+$/, "") + path + (given.length === 0 ? "" : `?${search}`),
      auth: this.login === undefined ? null : `${this.login.user}:${this.login.password}`,
      headers: { ...(type === undefined ? {} : { "content-type": type }), ...headers },
      signal,
    });
    // Errors after the response has started are reported by the response stream.
    return sent.on("error", () => {}).end(content);
  }
}

function contentOf(body: object | string): readonly [type: string, content: string | Buffer] {
  if (typeof body === "string" || Buffer.isBuffer(body)) return ["text/plain; charset=utf-8", body];
  if (body instanceof URLSearchParams) return ["application/x-www-form-urlencoded", String(body)];
  return ["application/json", JSON.stringify(body)];
}
