/**
 * A running server, as imports and exports use it: over HTTP, with the credentials of its URL. A
 * request that the server could not take is made again, because what is imported may be written
 * twice without harm.
 *
 * The same class connects to other servers, so it never reads a password from the environment: it
 * sends only the credentials that it is given.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { isError } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import { httpTarget, loginOf, shownTarget, targetUrl } from "../http-target.ts";
import type { Login } from "../http-target.ts";
import { rateWaitMs } from "./rate-wait.ts";
import { checkLastChunk, wholeAnswer } from "./whole-answer.ts";

const TRIES_MAX = 6;
const PAUSE_MS = 250;
const QUERY_PATH = "/query";

/** Where a server is; what is missing comes from CRONOS_URL, or is the default. */
export interface ServerPlace {
  readonly server?: string;
  readonly user?: string;
  readonly password?: string;
  /** CRONOS_PASSWORD, which applies if neither a flag nor the URL has a password. */
  readonly defaultPassword?: string | undefined;
}

export interface LinkRequest {
  readonly query?: Readonly<Record<string, string | undefined>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** Default: POST with a body, otherwise GET. */
  readonly method?: "PUT";
  readonly body?: string | Buffer;
}

export function serverUrl({ server }: ServerPlace): string {
  return server ?? process.env["CRONOS_URL"] ?? "http://127.0.0.1:8080";
}

export function serverLogin(place: ServerPlace): Login | undefined {
  return loginOf(targetUrl(serverUrl(place)), place, { CRONOS_PASSWORD: place.defaultPassword });
}

export class ServerLink {
  readonly #base: string;
  /** InfluxDB also takes the user and password from the parameters `u` and `p`. */
  readonly #search: string;
  readonly #shown: string;
  readonly #headers: Readonly<Record<string, string>>;

  constructor(place: ServerPlace) {
    const url = serverUrl(place);
    const env = { CRONOS_PASSWORD: place.defaultPassword };
    const { origin, prefix, authorization } = httpTarget(url, place, env);
    this.#base = origin + prefix;
    this.#search = targetUrl(url).search;
    this.#shown = shownTarget(url).replace(/\?.*/, "");
    this.#headers = authorization;
  }

  /** The answer, whatever its status is. It waits for a rate, and throws for another limit. */
  async ask(path: string, given: LinkRequest = {}): Promise<Response> {
    for (;;) {
      const answer = await this.#askUntilReady(path, given);
      if (answer.status !== 429) return answer;
      const reason = errorIn(await answer.text());
      const waitMs = rateWaitMs(reason);
      if (waitMs !== undefined) await sleep(waitMs);
      else throw new CronosError("LIMIT_EXCEEDED", `${this.#shown} answers ${reason}`);
    }
  }

  async #askUntilReady(path: string, given: LinkRequest): Promise<Response> {
    const { query = {}, headers, body } = given;
    const url = new URL(this.#base + path);
    for (const [name, value] of new URLSearchParams(this.#search)) {
      if (name === "u" || name === "p") url.searchParams.set(name, value);
    }
    if (path === QUERY_PATH) url.searchParams.set("chunked", "true");
    for (const [name, value] of Object.entries(query)) {
      if (value !== undefined) url.searchParams.set(name, value);
    }
    const method = given.method ?? (body === undefined ? "GET" : "POST");
    const request = { method, headers: { ...this.#headers, ...headers }, body: body ?? null };
    for (let tries = 1; ; tries++) {
      const isLast = tries === TRIES_MAX;
      try {
        const answer = await fetch(url, request as RequestInit);
        if (answer.status !== 503 || isLast) return answer;
        await answer.arrayBuffer();
      } catch (error) {
        // Without a first answer the address is probably wrong.
        if (isLast || reasonOfFailure(error).includes("ECONNREFUSED")) throw this.#lost(error);
      }
      await sleep(PAUSE_MS * 2 ** tries);
    }
  }

  /** The answer as text. Throws what the server says if it refuses. */
  async text(path: string, request: LinkRequest = {}): Promise<string> {
    const answer = await this.ask(path, request);
    const text = await answer.text();
    if (answer.ok) return path === QUERY_PATH ? wholeAnswer(text, this.#shown) : text;
    throw this.refusal(answer.status, text);
  }

  /** The lines of an answer, read as fast as the loop takes them. */
  async *lines(path: string, request: LinkRequest = {}): AsyncGenerator<string, void, undefined> {
    const answer = await this.ask(path, request);
    if (!answer.ok) throw this.refusal(answer.status, await answer.text());
    const decoder = new TextDecoder();
    let [begun, last] = ["", ""];
    try {
      for await (const chunk of answer.body ?? []) {
        const text = decoder.decode(chunk as Uint8Array, { stream: true });
        const end = text.lastIndexOf("\n");
        if (end === -1) {
          begun += text;
          continue;
        }
        const lines = (begun + text.slice(0, end)).split("\n");
        begun = text.slice(end + 1);
        last = lines.findLast((line) => line !== "") ?? last;
        yield* lines;
      }
    } catch (error) {
      throw this.#lost(error);
    }
    if (path === QUERY_PATH) checkLastChunk(begun === "" ? last : begun, this.#shown);
    if (begun !== "") yield begun;
  }

  refusal(status: number, text: string): CronosError {
    const reason = errorIn(text);
    if (status === 401) {
      const expected = "say --user and --password (CronosDB only), or http://user:password@host";
      return new CronosError("UNAUTHENTICATED", `${this.#shown} refuses the user: ${expected}`);
    }
    const code = status === 403 ? "PERMISSION_DENIED" : "INVALID_ARGUMENT";
    return new CronosError(
      status >= 500 ? "UNAVAILABLE" : code,
      `${this.#shown} answers ${reason}`,
    );
  }

  #lost(error: unknown): CronosError {
    const text = `No answer from ${this.#shown}: ${reasonOfFailure(error)}`;
    return new CronosError("UNAVAILABLE", text, { cause: error });
  }
}

function reasonOfFailure(error: unknown): string {
  if (!isError(error)) return String(error);
  const { cause } = error;
  if (!isError(cause)) return error.message;
  return cause.message === "" ? String(Reflect.get(cause, "code")) : cause.message;
}

/** The message in a JSON answer, of this server's routes or InfluxDB's. */
export function errorIn(text: string): string {
  try {
    const { error } = JSON.parse(text) as {
      readonly error?: string | { readonly message: string };
    };
    return typeof error === "object" ? error.message : (error ?? text);
  } catch {
    return text.trim();
  }
}
