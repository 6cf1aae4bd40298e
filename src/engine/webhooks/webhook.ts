/** A webhook: the server is the consumer of a group, and posts each of its events to a URL. */
import { invalid } from "../../base/invalid-argument.ts";
import { maskedUrl } from "../../base/masked-url.ts";

const URL_CHARACTERS_MAX = 2000;

export interface WebhookRequest {
  readonly url: string;
  /** Absent: the one that it has, or a new one. */
  readonly secret?: string | undefined;
  readonly concurrency?: number | undefined;
  readonly timeoutMs?: number | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
}

/** The value of its row, as JSON. */
export interface WebhookRow {
  readonly url: string;
  readonly secret: string;
  /** Signs too until then, so that the receiver can change over. */
  readonly before?: { readonly secret: string; readonly until: number } | undefined;
  readonly concurrency: number;
  readonly timeoutMs: number;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** The receiver answered 410, so nothing is posted until the webhook is set again. */
  readonly gone?: true;
  /** In whose name it runs, binary; absent: the server. */
  readonly user?: string | undefined;
}

export interface WebhookInfo extends Omit<WebhookRow, "secret" | "before" | "headers" | "gone"> {
  readonly topic: string;
  readonly group: string;
  /** Of its custom headers, whose values may be secrets. */
  readonly headerNames?: readonly string[];
  /** "running", or "stopped: " and why. */
  readonly status: string;
  /** Only when it is new. */
  readonly secret?: string | undefined;
}

export interface Post {
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export interface PostAnswer {
  readonly status: number;
  /** The beginning of its body. */
  readonly text: string;
  readonly retryAfter: string | undefined;
}

/** The way out of the server. */
export interface Outbound {
  /** Why nothing may be posted there; undefined: it may. */
  refusalOf(url: URL): string | undefined;
  /** Rejects with the reason in words. */
  post(post: Post): Promise<PostAnswer>;
}

/** Throws INVALID_ARGUMENT. */
export function urlOf(text: string): URL {
  const url = text.length <= URL_CHARACTERS_MAX && URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol === "http:" || url?.protocol === "https:") return url;
  throw invalid("url", maskedUrl(text), "a URL that begins with https:// or http://");
}
