/**
 * The server's HTTP interface. Unlike an import, the shell never sends a change twice: the first
 * INCR may have been done. There is no connection to lose, so a server that comes back is found.
 */
import { errorIn } from "../http-answer.ts";
import type { HttpAnswer } from "../http-answer.ts";
import { HttpClient } from "../http-client.ts";
import type { HttpRequest } from "../http-client.ts";
import { NoConnection } from "../no-connection.ts";
import { Refusal } from "./failures.ts";

/** Of the routes below /api, which all bound their work. Queries have their limit in the server. */
const ANSWER_MS_MAX = 60_000;
const REASON_CHARS_MAX = 2000;
const SOCKETS_MAX = 8;
/** Below what proxies allow an idle connection: one that closes as it is used loses a command. */
const IDLE_MS_MAX = 4000;

export interface ShellRequest extends HttpRequest {
  /** A status that is an answer, too, and no refusal. */
  readonly alsoTaken?: number;
  readonly signal: AbortSignal;
}

export class HttpLink extends HttpClient {
  /** Throws INVALID_ARGUMENT. */
  constructor(address: string) {
    super(address, { pool: { keepAlive: true, maxSockets: SOCKETS_MAX, timeout: IDLE_MS_MAX } });
    this.shown = this.url.host;
  }

  /** The answer once it has begun well. Throws Refusal, NoConnection and the signal's reason. */
  async open(asked: ShellRequest): Promise<HttpAnswer> {
    const answerMs = asked.path === "/query" ? 0 : ANSWER_MS_MAX;
    // A stream may be silent, and a command may contain a password that no other server may get.
    const answer = await this.send({ ...asked, answerMs, silenceMs: 0, redirects: 0 });
    const { status } = answer;
    const { headers } = answer.message;
    if (answer.ok || status === asked.alsoTaken) return answer;
    const reason = errorIn(await answer.text()).slice(0, REASON_CHARS_MAX);
    const isOurs = headers["content-type"]?.includes("json") === true && reason !== "";
    const message = isOurs ? reason : `${this.shown} answers with the status ${status}`;
    const seconds = Number(headers["retry-after"]);
    if (Number.isNaN(seconds)) throw new Refusal(message, status);
    const when = message.includes("retry after") ? "" : ` (try again in ${seconds} s)`;
    throw new Refusal(message + when, status, seconds * 1000);
  }

  async json<Body>(asked: ShellRequest): Promise<Body> {
    const text = await (await this.open(asked)).text();
    try {
      return JSON.parse(text) as Body;
    } catch {
      throw new NoConnection(`${this.shown} does not answer with JSON: is it CronosDB?`);
    }
  }
}

/** A path with names in it: apiPath`topics/${topic}`. */
export function apiPath(parts: TemplateStringsArray, ...names: (string | number)[]): string {
  return `/api/v1/${String.raw({ raw: parts }, ...names.map(encodeURIComponent))}`;
}
