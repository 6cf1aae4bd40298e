/**
 * The server's HTTP interface. Unlike an import, the shell never sends a change twice: the first
 * INCR may have been done. There is no connection to lose, so a server that comes back is found.
 */
import { once } from "node:events";
import { Agent, request } from "node:http";
import type { ClientRequest, IncomingMessage } from "node:http";
import { isError, systemCode } from "../../base/any-realm.ts";
import { shownTarget, targetUrl } from "../http-target.ts";
import type { Login } from "../http-target.ts";
import { errorIn } from "../transfer/server-link.ts";
import { NoConnection, Refusal, wrongUse } from "./failures.ts";

export const CONNECT_MS_MAX = 10_000;
/** Of the routes below /api, which all bound their work. Queries have their limit in the server. */
const ANSWER_MS_MAX = 60_000;
/** Of an answer, or a line of one. The server's are a few times smaller. */
const TEXT_CHARS_MAX = 256 * 1024 * 1024;
const REASON_CHARS_MAX = 2000;
const SOCKETS_MAX = 8;
/** Below what proxies allow an idle connection: one that closes as it is used loses a command. */
const IDLE_MS_MAX = 4000;
export const KEEP_ALIVE_MS = 15_000;

export type Query = Readonly<Record<string, string | number | boolean | undefined>>;

export interface HttpRequest {
  readonly method?: "GET" | "POST" | "PUT" | "DELETE";
  readonly path: string;
  readonly query?: Query;
  /** An object is sent as JSON. */
  readonly body?: object | string | undefined;
  /** A status that is an answer, too, and no refusal. */
  readonly alsoTaken?: number;
  readonly signal: AbortSignal;
}

export class HttpLink {
  readonly url: URL;
  login: Login | undefined;
  #agent: Agent | undefined;

  /** Throws INVALID_ARGUMENT. */
  constructor(address: string) {
    this.url = targetUrl(address);
    if (!/^https?:$/.test(this.url.protocol)) {
      const expected = "that of the HTTP interface, as http://host:8080";
      throw wrongUse(`Invalid URL ${shownTarget(address)}: expected ${expected}`);
    }
  }

  /** The answer once it has begun well. Throws Refusal, NoConnection and the signal's reason. */
  async open(asked: HttpRequest): Promise<IncomingMessage> {
    const answer = await this.#send(asked);
    const { statusCode: status = 0, headers } = answer;
    if ((status >= 200 && status < 300) || status === asked.alsoTaken) return answer;
    const reason = errorIn(await this.text(answer, asked.signal)).slice(0, REASON_CHARS_MAX);
    const isOurs = headers["content-type"]?.includes("json") === true && reason !== "";
    const told = isOurs ? reason : `${this.url.host} answers with the status ${status}`;
    const seconds = Number(headers["retry-after"]);
    if (Number.isNaN(seconds)) throw new Refusal(told, status);
    const when = told.includes("retry after") ? "" : ` (try again in ${seconds} s)`;
    throw new Refusal(told + when, status, seconds * 1000);
  }

  async json<Body>(asked: HttpRequest): Promise<Body> {
    const text = await this.text(await this.open(asked), asked.signal);
    try {
      return JSON.parse(text) as Body;
    } catch {
      throw new NoConnection(`${this.url.host} does not answer with JSON: is it CronosDB?`);
    }
  }

  async text(answer: IncomingMessage, signal: AbortSignal): Promise<string> {
    let text = "";
    for await (const part of this.#parts(answer, signal)) text = bounded(text + part);
    return text;
  }

  /** The whole lines that have come, as fast as the loop takes them. */
  async *lines(answer: IncomingMessage, signal: AbortSignal): AsyncGenerator<string[]> {
    let begun = "";
    for await (const part of this.#parts(answer, signal)) {
      const lines = part.split("\n");
      lines[0] = begun + lines[0];
      begun = bounded(lines.pop() ?? "");
      if (lines.length > 0) yield lines;
    }
    if (begun !== "") yield [begun];
  }

  close(): void {
    this.#agent?.destroy();
  }

  async *#parts(answer: IncomingMessage, signal: AbortSignal): AsyncGenerator<string> {
    try {
      yield* answer.setEncoding("utf8");
    } catch (error) {
      signal.throwIfAborted();
      throw new NoConnection(`The connection to ${this.url.host} is lost: ${reasonOf(error)}`);
    }
  }

  async #send(asked: HttpRequest): Promise<IncomingMessage> {
    const { method = "GET", path, signal } = asked;
    const sent = await this.#start(asked);
    let isConnected = false;
    const limit = (ms: number): NodeJS.Timeout => {
      return setTimeout(() => sent.destroy(new Error(`nothing came for ${ms / 1000} s`)), ms);
    };
    let timer: NodeJS.Timeout | undefined;
    const connected = (): void => {
      isConnected = true;
      clearTimeout(timer);
      if (path !== "/query") timer = limit(ANSWER_MS_MAX);
    };
    sent.once("socket", (socket) => {
      socket.setKeepAlive(true, KEEP_ALIVE_MS);
      if (!socket.connecting) return connected();
      timer = limit(CONNECT_MS_MAX);
      socket.once(this.url.protocol === "https:" ? "secureConnect" : "connect", connected);
    });
    try {
      const [answer] = (await once(sent, "response")) as [IncomingMessage];
      return answer;
    } catch (error) {
      signal.throwIfAborted();
      if (method === "GET" && sent.reusedSocket && systemCode(error) === "ECONNRESET") {
        return await this.#send(asked);
      }
      const doubt = isConnected && method !== "GET" ? "; the command may have been run" : "";
      throw new NoConnection(`No answer from ${this.url.host}: ${reasonOf(error)}${doubt}`);
    } finally {
      clearTimeout(timer);
    }
  }

  async #start({ method = "GET", path, query = {}, body, signal }: HttpRequest) {
    const { protocol, origin, pathname } = this.url;
    const options = { keepAlive: true, maxSockets: SOCKETS_MAX, timeout: IDLE_MS_MAX };
    const Kind = protocol === "https:" ? (await import("node:https")).Agent : Agent;
    this.#agent ??= new Kind(options);
    const given = Object.entries(query).filter(([, value]) => value !== undefined);
    const search = new URLSearchParams(
      given.map(([name, value]) => [name, String(value)] as [string, string]),
    );
    const { login } = this;
    const sent: ClientRequest = request(origin, {
      agent: this.#agent,
      method,
      // Not through URL, which would resolve the id "..". A proxy may have the server below a path.
      path: pathname.replace(/\/$/, "") + path + (given.length === 0 ? "" : `?${search}`),
      auth: login === undefined ? null : `${login.user}:${login.password}`,
      signal,
    });
    // Later errors come with the answer.
    sent.on("error", () => {});
    if (body === undefined) return sent.end();
    const [type, text] = contentOf(body);
    return sent.setHeader("content-type", type).end(text);
  }
}

function contentOf(body: object | string): readonly [type: string, text: string] {
  if (typeof body === "string") return ["text/plain; charset=utf-8", body];
  if (body instanceof URLSearchParams) return ["application/x-www-form-urlencoded", String(body)];
  return ["application/json", JSON.stringify(body)];
}

function bounded(text: string): string {
  if (text.length <= TEXT_CHARS_MAX) return text;
  throw new Refusal(`The response exceeds ${TEXT_CHARS_MAX} characters: request less data`);
}

/** What the system says about a connection, in words. */
export function reasonOf(error: unknown): string {
  const code = systemCode(error);
  if (code === "ECONNREFUSED") return "nothing listens there";
  if (code === "ECONNRESET") return "the connection was closed";
  if (code === "ENOTFOUND") return "there is no such host";
  if (code?.startsWith("HPE_") === true) return "it is not the HTTP port";
  return isError(error) && error.message !== "" ? error.message.trim() : String(code ?? error);
}

/** A path with names in it: apiPath`topics/${topic}`. */
export function apiPath(parts: TemplateStringsArray, ...names: (string | number)[]): string {
  return `/api/v1/${String.raw({ raw: parts }, ...names.map(encodeURIComponent))}`;
}
