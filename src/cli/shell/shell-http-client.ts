/**
 * The shell's HTTP client. Unlike an import, the shell never retries a write, because a command
 * such as INCR may already have run. Requests are independent, so the shell keeps working after a
 * server restart.
 */
import { extractErrorMessage } from "../http-client-response.ts";
import type { HttpClientResponse } from "../http-client-response.ts";
import { HttpClient } from "../http-client.ts";
import type { HttpRequest } from "../http-client.ts";
import { ConnectionError } from "../connection-error.ts";
import { ServerError } from "./failures.ts";

/**
 * The response timeout for the /api routes, which all do bounded work. Queries are limited by the
 * server instead.
 */
const RESPONSE_TIMEOUT_MS = 60_000;
const REASON_CHARS_MAX = 2000;
const SOCKETS_MAX = 8;
/**
 * The idle timeout of pooled connections. It is shorter than typical proxy timeouts, because a
 * command is lost if a proxy closes the connection just as it is reused.
 */
const IDLE_MS_MAX = 4000;

export interface ShellRequest extends HttpRequest {
  /** An error status that should be treated as a successful response. */
  readonly alsoTaken?: number;
  readonly signal: AbortSignal;
}

export class ShellHttpClient extends HttpClient {
  /** Throws INVALID_ARGUMENT if `address` is not a valid HTTP address. */
  constructor(address: string) {
    super(address, { pool: { keepAlive: true, maxSockets: SOCKETS_MAX, timeout: IDLE_MS_MAX } });
    this.displayAddress = this.url.host;
  }

  /**
   * Returns the response if its status indicates success. Throws ServerError, ConnectionError or
   * the signal's abort reason.
   */
  async open(shellRequest: ShellRequest): Promise<HttpClientResponse> {
    const answerMs = shellRequest.path === "/query" ? 0 : RESPONSE_TIMEOUT_MS;
    // There is no idle timeout, because a stream may be quiet. Redirects are not followed, because
    // a command may contain a password.
    const answer = await this.send({ ...shellRequest, answerMs, silenceMs: 0, redirects: 0 });
    const { status } = answer;
    const { headers } = answer.message;
    if (answer.ok || status === shellRequest.alsoTaken) return answer;
    const reason = extractErrorMessage(await answer.text()).slice(0, REASON_CHARS_MAX);
    const isOurs = headers["content-type"]?.includes("json") === true && reason !== "";
    const message = isOurs ? reason : `${this.displayAddress} answers with the status ${status}`;
    const seconds = Number(headers["retry-after"]);
    if (Number.isNaN(seconds)) throw new ServerError(message, status);
    const when = message.includes("retry after") ? "" : ` (try again in ${seconds} s)`;
    throw new ServerError(message + when, status, seconds * 1000);
  }

  async json<Body>(shellRequest: ShellRequest): Promise<Body> {
    const text = await (await this.open(shellRequest)).text();
    try {
      return JSON.parse(text) as Body;
    } catch {
      throw new ConnectionError(
        `${this.displayAddress} does not answer with JSON: is it CronosDB?`,
      );
    }
  }
}

/** A template tag that builds an API path and URL-encodes the values: apiPath`topics/${topic}`. */
export function apiPath(parts: TemplateStringsArray, ...names: (string | number)[]): string {
  return `/api/v1/${String.raw({ raw: parts }, ...names.map(encodeURIComponent))}`;
}
