/**
 * Makes one webhook attempt: sends the event as a signed POST. The response decides whether the
 * event is acknowledged, rejected or postponed.
 *
 * A request costs far more than the delivery of its event, and thousands can be due together. So
 * each waits for the background pacer, before it is signed and its timeout starts.
 */
import { isUtf8 } from "node:buffer";
import { toCronosError } from "../../base/errors.ts";
import { backgroundPacerOf } from "../../ports/background-pacer.ts";
import type { Clock } from "../../ports/clock.ts";
import type { EventDelivery } from "../events/events-api.ts";
import { stableWebhookMessageId, buildSignatureHeaders } from "./signature.ts";
import { postWithTraceContext } from "./traced-post.ts";
import type { WebhookSender, WebhookHttpResponse, WebhookRow } from "./webhook.ts";
import { RESULT_BYTES_MAX } from "../../models/events/results/result-row.ts";

/** The longest wait that a receiver can ask for. */
const RETRY_AFTER_MS_MAX = 3_600_000;

export interface WebhookDeliveryContext {
  readonly namespace: string;
  readonly group: string;
  readonly row: WebhookRow;
  readonly outbound: WebhookSender;
  readonly clock: Clock;
  /** Returns whether the webhook was deleted, changed or stopped, and must not begin requests. */
  readonly isStopped: () => boolean;
  /** Called with the error of each failed attempt. */
  readonly onFailure: (error: string) => void;
  /** Returns the tag of the group's perKey limit, which may change while the webhook runs. */
  readonly keyTag: () => string | undefined;
  /** Stops the webhook after the receiver has responded with 410 Gone. */
  readonly onGone: () => Promise<void>;
}

/**
 * Posts the event. On a 2xx response the worker acknowledges it; otherwise it is rejected or
 * postponed. Returns the result to store.
 */
export async function postEventToWebhook(
  event: EventDelivery,
  posting: WebhookDeliveryContext,
): Promise<string | void> {
  const { namespace, group, row, outbound, clock } = posting;
  await backgroundPacerOf(clock).admit();
  if (posting.isStopped()) return event.postpone(0);
  const { topic, id, at, meta, createdAt, attempt, partition, offset, signal } = event;
  signal.throwIfAborted();
  const bytes = Buffer.from(event.payload);
  const payload = isUtf8(bytes)
    ? { payload: bytes.toString() }
    : { payloadBase64: bytes.toString("base64") };
  const fields = { namespace, topic, group, id, at, ...payload, meta, createdAt, attempt };
  const body = Buffer.from(JSON.stringify(fields));
  const now = clock.now();
  const { secret, before, timeoutMs } = row;
  const secrets = before !== undefined && before.until > now ? [secret, before.secret] : [secret];
  const message = stableWebhookMessageId([namespace, topic, group, partition, offset, createdAt]);
  const headers = { ...row.headers, ...buildSignatureHeaders({ id: message, now, body }, secrets) };
  let error: string;
  let status: number | undefined;
  let delayMs: number | undefined;
  try {
    const resultBytesMax = row.storeResult === true ? RESULT_BYTES_MAX : undefined;
    const post = { url: new URL(row.url), headers, body, timeoutMs, signal, resultBytesMax };
    const answer = await postWithTraceContext(outbound, post, meta);
    if (answer.status >= 200 && answer.status < 300) return resultOf(answer, event, posting);
    status = answer.status;
    error = errorOf(answer);
    delayMs = parseRetryAfter(answer, clock.now());
  } catch (thrown) {
    // Do not record a failure after an abort: the event was cancelled or the server is stopping, so
    // this worker no longer owns it.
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

/** A body that cannot be stored fails the event at once, since a retry would repeat its work. */
async function resultOf(
  { body }: WebhookHttpResponse,
  event: EventDelivery,
  posting: WebhookDeliveryContext,
): Promise<string | void> {
  if (body === undefined || body.length === 0) return undefined;
  if (body.length <= RESULT_BYTES_MAX && isUtf8(body)) return body.toString();
  const error = `With storeResult, the response must be UTF-8 text of at most ${RESULT_BYTES_MAX} bytes`;
  posting.onFailure(error);
  await event.nack(error, { final: true });
  return undefined;
}

function errorOf({ status, text }: WebhookHttpResponse): string {
  if (status >= 300 && status < 400) return `HTTP ${status}: redirects are not followed`;
  const line = text.replaceAll(/\s+/g, " ").trim();
  return line === "" ? `HTTP ${status}` : `HTTP ${status}: ${line}`;
}

/** Parses Retry-After, which is either a number of seconds or a date. */
function parseRetryAfter(
  { retryAfter = "" }: WebhookHttpResponse,
  now: number,
): number | undefined {
  const ms = /^\d+$/.test(retryAfter) ? Number(retryAfter) * 1000 : Date.parse(retryAfter) - now;
  return ms > 0 ? Math.min(ms, RETRY_AFTER_MS_MAX) : undefined;
}
