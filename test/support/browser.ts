/** Sends HTTP requests with the headers of a browser, which fetch() does not allow setting. */
import { request } from "node:http";
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { buffer } from "node:stream/consumers";

export type Headers = Readonly<Record<string, string | undefined>>;

export interface PageResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly bytes: Buffer;
  readonly text: string;
  json<T = Record<string, unknown>>(): T;
}

/** A simulated browser page that stores its cookie. By default it acts as the web console. */
export class BrowserPage {
  /** The value of the Cookie request header. */
  cookie: string | undefined;
  readonly #server: string;
  readonly #headers: Headers;

  constructor(server: string, headers: Headers = { "cronos-console": "1" }, cookie?: string) {
    this.#server = server;
    this.#headers = headers;
    this.cookie = cookie;
  }

  /** Returns another page with the same cookie, as in a second tab of the browser. */
  openTab(headers: Headers, server = this.#server): BrowserPage {
    return new BrowserPage(server, headers, this.cookie);
  }

  logIn(user: string, password: string): Promise<PageResponse> {
    return this.ask("POST /session", { user, password });
  }

  /** Sends a request such as "GET /session" and reads the response. Objects are sent as JSON. */
  async ask(line: string, body?: object | string): Promise<PageResponse> {
    const response = await this.open(line, body);
    const { statusCode: status = 0, headers } = response;
    const bytes = await buffer(response);
    const text = String(bytes);
    this.cookie = headers["set-cookie"]?.at(-1)?.split(";")[0] ?? this.cookie;
    return { status, headers, bytes, text, json: <T>() => JSON.parse(text) as T };
  }

  async status(line: string, body?: object | string): Promise<number> {
    return (await this.ask(line, body)).status;
  }

  command(...command: readonly (string | number)[]): Promise<PageResponse> {
    return this.ask("POST /api/v1/command", { command });
  }

  query(text: string, method = "POST"): Promise<PageResponse> {
    return this.ask(`${method} /query?db=db&q=${encodeURIComponent(text)}`);
  }

  /** Sends a request and resolves when the response headers arrive. */
  open(line: string, body?: object | string): Promise<IncomingMessage> {
    const [method, path] = line.split(" ");
    const isJson = typeof body === "object";
    const type = isJson ? "application/json" : undefined;
    const all = Object.entries({ cookie: this.cookie, "content-type": type, ...this.#headers });
    const headers = Object.fromEntries(all.filter(([, value]) => value !== undefined));
    return new Promise((resolve, reject) => {
      const sent = request(this.#server, { method, path, headers, agent: false }, resolve);
      sent.on("error", reject).end(isJson ? JSON.stringify(body) : body);
    });
  }
}

export function basicAuthHeaders(user: string, password: string): Headers {
  return { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}` };
}
