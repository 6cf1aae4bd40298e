/** Requests with the headers that browsers send, which fetch() does not let anybody choose. */
import { request } from "node:http";
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { buffer } from "node:stream/consumers";

export type Headers = Readonly<Record<string, string | undefined>>;

export interface Answered {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly bytes: Buffer;
  readonly text: string;
  json<T = Record<string, unknown>>(): T;
}

/** A page that keeps its cookies; by default one of the console. */
export class Page {
  /** As they are sent. */
  cookie: string | undefined;
  readonly #server: string;
  readonly #headers: Headers;

  constructor(server: string, headers: Headers = { "cronos-console": "1" }, cookie?: string) {
    this.#server = server;
    this.#headers = headers;
    this.cookie = cookie;
  }

  /** Another page in the same browser. */
  beside(headers: Headers, server = this.#server): Page {
    return new Page(server, headers, this.cookie);
  }

  logIn(user: string, password: string): Promise<Answered> {
    return this.ask("POST /session", { user, password });
  }

  /** `line` is "GET /session"; an object is sent as JSON. */
  async ask(line: string, body?: object | string): Promise<Answered> {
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

  command(...command: readonly (string | number)[]): Promise<Answered> {
    return this.ask("POST /api/v1/command", { command });
  }

  query(text: string, method = "POST"): Promise<Answered> {
    return this.ask(`${method} /query?db=db&q=${encodeURIComponent(text)}`);
  }

  /** Resolves when the headers of the answer are there. */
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

export function basic(user: string, password: string): Headers {
  return { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}` };
}
