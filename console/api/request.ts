/**
 * Sends requests to the server that served the page. URLs are relative, so that the console works
 * behind any path prefix.
 */
import { signal } from "@preact/signals";
import { now } from "../state/clock.ts";

export class ApiError extends Error {
  readonly code: string;

  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }
}

export function toApiError(thrown: unknown): ApiError {
  if (thrown instanceof ApiError) return thrown;
  return new ApiError("", thrown instanceof Error ? thrown.message : String(thrown));
}

export const NO_RESPONSE_CODE = "NO_ANSWER";
/** The time at which the server stopped responding, or undefined while it responds. */
export const unreachableSince = signal<number | undefined>(undefined);
/** The number of 401 responses received. */
export const unauthorizedCount = signal(0);

export function serverUrl(path: string): URL {
  return new URL(`..${path}`, location.href);
}

/** Rejects with an ApiError unless the status is 2xx. */
export async function request(url: URL, init: RequestInit = {}): Promise<Response> {
  const headers = new Headers(init.headers);
  headers.set("cronos-console", "1");
  const response = await fetch(url, { ...init, headers }).catch((error: unknown) => {
    if (init.signal?.reason?.name === "AbortError") throw error;
    throw unreachableError();
  });
  const error = response.ok ? undefined : await errorOf(response);
  if (error?.code === NO_RESPONSE_CODE) throw error;
  unreachableSince.value = undefined;
  if (response.status === 401) unauthorizedCount.value++;
  if (error !== undefined) throw error;
  return response;
}

function unreachableError(): ApiError {
  unreachableSince.value ??= now();
  return new ApiError(NO_RESPONSE_CODE, "The server is not responding");
}

interface ErrorBody {
  readonly error?: string | { readonly code: string; readonly message: string };
  /** The error text that /health/ready returns. */
  readonly reason?: string;
}

async function errorOf(response: Response): Promise<ApiError> {
  const { status, statusText } = response;
  const { error, reason }: ErrorBody = await response.json().catch(() => ({}));
  if (typeof error === "object") return new ApiError(error.code, error.message);
  const message = error ?? reason;
  // This response comes from a proxy that cannot reach the server.
  if (message === undefined && status >= 502 && status <= 504) return unreachableError();
  return new ApiError(`HTTP ${status}`, message ?? statusText);
}

/** Yields the lines of a response body as they arrive. */
export async function* linesOf({ body }: Response): AsyncGenerator<string> {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  if (reader === undefined) return;
  let rest = "";
  try {
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      const lines = (rest + part.value).split("\n");
      rest = lines.pop() ?? "";
      yield* lines;
    }
    if (rest !== "") yield rest;
  } finally {
    reader.cancel().catch(() => {});
  }
}

/** Yields the parsed data of Server-Sent Events. Each event must be one line of JSON. */
export async function* readServerSentEvents<T>(response: Response): AsyncGenerator<T> {
  for await (const line of linesOf(response)) {
    if (line.startsWith("data:")) yield JSON.parse(line.slice("data:".length)) as T;
  }
}
