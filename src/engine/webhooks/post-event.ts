/** One attempt of a webhook: the event as a signed post, and the answer as its outcome. */
import { isUtf8 } from "node:buffer";
import { toCronosError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { EventDelivery } from "../events/events-api.ts";
import { messageId, signedHeaders } from "./signature.ts";
import { tracedPost } from "./traced-post.ts";
import type { Outbound, PostAnswer, WebhookRow } from "./webhook.ts";

/** The longest wait that a receiver can ask for. */
const RETRY_AFTER_MS_MAX = 3_600_000;

export interface Posting {
  readonly namespace: string;
  readonly group: string;
  readonly row: WebhookRow;
  readonly outbound: Outbound;
  readonly clock: Clock;
  /** Told the error of each attempt that fails. */
  readonly onFailure: (error: string) => void;
  /** The tag of the group's perKey limit, which may change while the webhook runs. */
  readonly keyTag: () => string | undefined;
  /** Stops the webhook. */
  readonly onGone: () => Promise<void>;
}

/** Rejects or postpones the event unless the answer is 2xx; then its worker acknowledges it. */
export async function postEvent(event: EventDelivery, posting: Posting): Promise<void> {
  const { namespace, group, row, outbound, clock } = posting;
  const { topic, id, at, meta, createdAt, attempt, partition, offset, signal } = event;
  const bytes = Buffer.from(event.payload);
  const payload = isUtf8(bytes)
    ? { payload: bytes.toString() }
    : { payloadBase64: bytes.toString("base64") };
  const fields = { namespace, topic, group, id, at, ...payload, meta, createdAt, attempt };
  const body = Buffer.from(JSON.stringify(fields));
  const now = clock.now();
  const { secret, before, timeoutMs } = row;
  const secrets = before !== undefined && before.until > now ? [secret, before.secret] : [secret];
  const message = messageId([namespace, topic, group, partition, offset, createdAt]);
  const headers = { ...row.headers, ...signedHeaders({ id: message, now, body }, secrets) };
  let error: string;
  let status: number | undefined;
  let delayMs: number | undefined;
  try {
    const post = { url: new URL(row.url), headers, body, timeoutMs, signal };
    const answer = await tracedPost(outbound, post, meta);
    if (answer.status >= 200 && answer.status < 300) return;
    status = answer.status;
    error = errorOf(answer);
    delayMs = delayOf(answer, clock.now());
  } catch (thrown) {
    // It was cancelled, or the server stops: the event is not this worker's any more.
    if (signal.aborted) throw thrown;
    error = toCronosError(thrown).message;
  }
  posting.onFailure(error);
  const tag = posting.keyTag();
  const hasKey = tag !== undefined && Object.hasOwn(meta, tag);
  if (status === 410) {
    await posting.onGone();
    await event.postpone(0);
  } else if (status === 429 && delayMs !== undefined && hasKey) {
    await event.postponeKey(delayMs);
  } else {
    await event.nack(error, delayMs === undefined ? {} : { delayMs });
  }
}

function errorOf({ status, text }: PostAnswer): string {
  if (status >= 300 && status < 400) return `HTTP ${status}: redirects are not followed`;
  const line = text.replaceAll(/\s+/g, " ").trim();
  return line === "" ? `HTTP ${status}` : `HTTP ${status}: ${line}`;
}

/** Retry-After has seconds or a date. */
function delayOf({ retryAfter = "" }: PostAnswer, now: number): number | undefined {
  const ms = /^\d+$/.test(retryAfter) ? Number(retryAfter) * 1000 : Date.parse(retryAfter) - now;
  return ms > 0 ? Math.min(ms, RETRY_AFTER_MS_MAX) : undefined;
}
