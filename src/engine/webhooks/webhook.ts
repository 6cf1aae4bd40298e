/**
 * The types of webhooks. With a webhook, the server consumes a group and posts each event to a URL.
 */
import { invalidFieldError } from "../../base/invalid-argument.ts";
import { redactUrlSecrets } from "../../base/redact-url.ts";

const URL_CHARACTERS_MAX = 2000;

export interface WebhookDefinitionInput {
  readonly url: string;
  /** The signing secret. If omitted, the existing secret is kept or a new one is generated. */
  readonly secret?: string | undefined;
  readonly concurrency?: number | undefined;
  readonly timeoutMs?: number | undefined;
  readonly storeResult?: boolean | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
}

/** A webhook's definition, which is stored as JSON. */
export interface WebhookRow {
  readonly url: string;
  readonly secret: string;
  /**
   * The previous secret, which also signs requests until `until` so that the receiver can switch.
   */
  readonly before?: { readonly secret: string; readonly until: number } | undefined;
  readonly concurrency: number;
  readonly timeoutMs: number;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** Whether the body of a successful response becomes the event's result. */
  readonly storeResult?: boolean | undefined;
  /** Set after a 410 response. Nothing is posted until the webhook is set again. */
  readonly gone?: true;
  /** The user that the webhook runs as, as a binary string. If absent, it runs as the server. */
  readonly user?: string | undefined;
}

export interface WebhookInfo extends Omit<WebhookRow, "secret" | "before" | "headers" | "gone"> {
  readonly topic: string;
  readonly group: string;
  /** The names of the custom headers. Their values are omitted because they may be secrets. */
  readonly headerNames?: readonly string[];
  /** Either "running", or "stopped: " followed by the reason. */
  readonly status: string;
  /** The signing secret, which is returned only when it has just been generated. */
  readonly secret?: string | undefined;
}

export interface WebhookHttpRequest {
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** If given, the body of a successful response is read until it ends or exceeds this size. */
  readonly resultBytesMax?: number | undefined;
}

export interface WebhookHttpResponse {
  readonly status: number;
  /** The beginning of the response body. */
  readonly text: string;
  /** The body that `resultBytesMax` asked for. */
  readonly body?: Buffer;
  readonly retryAfter: string | undefined;
}

/** The HTTP client through which the server sends webhooks. */
export interface WebhookSender {
  /** Returns the reason the URL is not allowed, or undefined if it is. */
  refusalOf(url: URL): string | undefined;
  /** Sends a request. Rejects with a readable message if there is no response. */
  post(post: WebhookHttpRequest): Promise<WebhookHttpResponse>;
}

/** Parses a webhook URL. Throws INVALID_ARGUMENT unless it is a valid HTTP or HTTPS URL. */
export function parseWebhookUrl(text: string): URL {
  const url = text.length <= URL_CHARACTERS_MAX && URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol === "http:" || url?.protocol === "https:") return url;
  throw invalidFieldError(
    "url",
    redactUrlSecrets(text),
    "a URL that begins with https:// or http://",
  );
}
