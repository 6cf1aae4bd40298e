/** A typed client that calls the operations of the OpenAPI document by name. */
import { urlParam } from "../state/address.ts";
import { routes } from "./operations.ts";
import type { Operations } from "./operations.ts";
import { ApiError, request, serverUrl } from "./request.ts";

export type OperationName = keyof Operations;
export type ApiResponse<Name extends OperationName> = Operations[Name]["answer"];
/** The input of an operation: its path and query parameters, and `body`. */
export type ApiParams<Name extends OperationName> = Operations[Name]["given"];

/** JSON text that is sent verbatim, because parsing it would round its numbers. */
export class JsonText {
  readonly text: string;

  private constructor(text: string) {
    this.text = text;
  }

  /**
   * Wraps JSON text. The type `never` lets it pass as any request body; the server validates it.
   */
  static of(text: string): never {
    return new JsonText(text) as never;
  }
}

export async function callApi<Name extends OperationName>(
  name: Name,
  given: ApiParams<Name>,
  signal?: AbortSignal,
): Promise<ApiResponse<Name>> {
  const response = await sendApiRequest(name, given, signal);
  return response.json();
}

export async function sendApiRequest<Name extends OperationName>(
  name: Name,
  given: ApiParams<Name>,
  signal?: AbortSignal,
): Promise<Response> {
  const { body }: Readonly<Record<string, unknown>> = given;
  const init = { method: routes[name].split(" ")[0] ?? "GET", signal: signal ?? null };
  if (body === undefined) return request(urlOf(name, given), init);
  const text = body instanceof JsonText ? body.text : JSON.stringify(body);
  const headers = { "content-type": "application/json" };
  return request(urlOf(name, given), { ...init, headers, body: text });
}

export function urlOf<Name extends OperationName>(name: Name, given: ApiParams<Name>): URL {
  const [, template = "", inNamespace] = routes[name].split(" ");
  const query = new Map<string, unknown>(Object.entries(given));
  query.delete("body");
  const path = template.replaceAll(/\{(\w+)\}/g, (_, part: string) => {
    const value = String(query.get(part));
    query.delete(part);
    // Browsers resolve "." and ".." even when encoded, so the request would go to another path.
    if (value === "." || value === "..") {
      throw new ApiError("", `A browser cannot request the ${part} "${value}": use cronosdb shell`);
    }
    return encodeURIComponent(value);
  });
  if (inNamespace !== undefined) query.set("namespace", urlParam("namespace"));
  const url = serverUrl(path);
  for (const [key, value] of query) {
    if (value === undefined) continue;
    if (typeof value !== "object") url.searchParams.set(key, String(value));
    else
      for (const [tag, text] of Object.entries(value ?? {}))
        url.searchParams.set(`${key}.${tag}`, text);
  }
  return url;
}
