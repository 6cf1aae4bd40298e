/**
 * A running server, as imports and exports use it: over HTTP, with the credentials of its URL. A
 * request that the server could not take is made again, because what is imported may be written
 * twice without harm.
 *
 * The same class connects to other servers, so it never reads a password from the environment: it
 * sends only the credentials that it is given.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { systemCode } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import { backoffMs } from "../../ports/backoff.ts";
import { errorIn } from "../http-answer.ts";
import type { HttpAnswer } from "../http-answer.ts";
import { HttpClient } from "../http-client.ts";
import type { HttpRequest } from "../http-client.ts";
import { loginOf, targetUrl } from "../http-target.ts";
import type { Login } from "../http-target.ts";
import { NoConnection } from "../no-connection.ts";
import { rateWaitMs } from "./rate-wait.ts";
import { checkLastChunk, wholeAnswer } from "./whole-answer.ts";

const RETRIES_MAX = 5;
const backoff = { firstMs: 500, maxMs: 8000 };
const QUERY_PATH = "/query";

/** Where a server is; what is missing comes from CRONOS_URL, or is the default. */
export interface ServerPlace {
  readonly server?: string;
  readonly user?: string;
  readonly password?: string;
  /** CRONOS_PASSWORD, which applies if neither a flag nor the URL has a password. */
  readonly defaultPassword?: string | undefined;
}

export type LinkRequest = Omit<HttpRequest, "path">;

export function serverUrl({ server }: ServerPlace): string {
  return server ?? process.env["CRONOS_URL"] ?? "http://127.0.0.1:8080";
}

export function serverLogin(place: ServerPlace): Login | undefined {
  return loginOf(targetUrl(serverUrl(place)), place, { CRONOS_PASSWORD: place.defaultPassword });
}

export class ServerLink {
  readonly #client: HttpClient;
  readonly #shown: string;

  constructor(place: ServerPlace) {
    this.#client = new HttpClient(serverUrl(place), { login: serverLogin(place) });
    this.#shown = this.#client.shown;
  }

  /** The answer, whatever its status is. It waits for a rate, and throws for another limit. */
  async ask(path: string, given: LinkRequest = {}): Promise<HttpAnswer> {
    for (;;) {
      const answer = await this.#askUntilReady(path, given);
      if (answer.status !== 429) return answer;
      const reason = errorIn(await answer.text());
      const waitMs = rateWaitMs(reason);
      if (waitMs !== undefined) await sleep(waitMs);
      else throw new CronosError("LIMIT_EXCEEDED", `${this.#shown} answers ${reason}`);
    }
  }

  async #askUntilReady(path: string, given: LinkRequest): Promise<HttpAnswer> {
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
        // Without a first answer the address is probably wrong.
        const isLost = error instanceof NoConnection && systemCode(error.cause) !== "ECONNREFUSED";
        if (isLast || !isLost) throw error;
      }
      await sleep(backoffMs(backoff, retries));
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
    let last = "";
    for await (const lines of answer.lines()) {
      last = lines.findLast((line) => line !== "") ?? last;
      yield* lines;
    }
    if (path === QUERY_PATH) checkLastChunk(last, this.#shown);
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
}
