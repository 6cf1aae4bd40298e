/** Sends permission test requests over HTTP, to the native routes and the InfluxDB routes. */
import { Agent, request } from "node:http";
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import type { AccessResult, AccessAttempt } from "./access-result.ts";
import { onOneLine } from "./access-result.ts";
import type { Credentials } from "./users.ts";
import { password } from "./users.ts";

export interface HttpRequest {
  readonly credentials: Credentials;
  /** The API keys, by name. */
  readonly apiKeys: ReadonlyMap<string, string>;
  /** The method and path, such as "GET /api/v1/topics?limit=1". */
  readonly line: string;
  /** The request body. An object is sent as JSON. */
  readonly body?: object | string | Uint8Array | undefined;
}

/** Returns the `authorization` header for HTTP and gRPC requests. */
export function authorization(
  credentials: Credentials,
  apiKeys: HttpRequest["apiKeys"],
): Record<string, string> {
  if (credentials.kind === "none") return {};
  const { kind, name } = credentials;
  if (kind === "key") return { authorization: `Token ${apiKeys.get(name)}` };
  const encoded = Buffer.from(`${name}:${password}`).toString("base64");
  return { authorization: `Basic ${encoded}` };
}

export class HttpRequester {
  readonly #origin: string;
  readonly #agent = new Agent({ keepAlive: true });

  constructor(origin: string) {
    this.#origin = origin;
  }

  async ask({ credentials, apiKeys, line, body }: HttpRequest): Promise<AccessAttempt> {
    const isJson = typeof body === "object" && !(body instanceof Uint8Array);
    const headers = {
      ...authorization(credentials, apiKeys),
      ...(isJson ? { "content-type": "application/json" } : {}),
    };
    const response = await this.#send(line, headers, isJson ? JSON.stringify(body) : body);
    const isEndless = response.headers["content-type"]?.startsWith("text/event-stream") === true;
    if (isEndless) response.destroy();
    const answer = isEndless ? "(a stream)" : await text(response);
    const status = response.statusCode ?? 0;
    // A batch request reports permission errors per item, inside a successful response.
    const isRefusedWithin = /"errors":\[\{[^}]*"message":"User \S+ may not/.test(answer);
    const outcome = isRefusedWithin ? "refused" : outcomeOf(status);
    return { outcome, text: `${status} ${onOneLine(answer)}`, request: line };
  }

  close(): void {
    this.#agent.destroy();
  }

  #send(
    line: string,
    headers: Readonly<Record<string, string>>,
    body: string | Uint8Array = "",
  ): Promise<IncomingMessage> {
    const [method, path = ""] = line.split(" ");
    return new Promise((resolve, reject) => {
      const options = { method, headers, agent: this.#agent };
      const sent = request(`${this.#origin}${path}`, options, resolve);
      sent.on("error", reject);
      sent.end(body);
    });
  }
}

function outcomeOf(status: number): AccessResult["outcome"] {
  if (status === 401) return "unknown user";
  if (status === 403) return "refused";
  return status === 400 || status === 405 ? "malformed" : "allowed";
}
