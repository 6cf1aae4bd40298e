/**
 * Sends a webhook request with its event's trace context, even if the server itself is not tracing.
 */
import { SpanKind, SpanStatusCode } from "@opentelemetry/api";
import {
  activeTraceFields,
  parseTraceContext,
  formatTraceFields,
} from "../../ports/trace-context.ts";
import type { TraceCarrier } from "../../ports/trace-context.ts";
import { runInSpan, isTracing } from "../../ports/tracing.ts";
import type { WebhookSender, WebhookHttpRequest, WebhookHttpResponse } from "./webhook.ts";

export function postWithTraceContext(
  outbound: WebhookSender,
  post: WebhookHttpRequest,
  meta: TraceCarrier,
): Promise<WebhookHttpResponse> {
  const send = (): Promise<WebhookHttpResponse> => {
    // The context is parsed and reformatted, because `meta` may contain text that is unsafe in a
    // header.
    const published = parseTraceContext(meta);
    const fields = activeTraceFields() ?? (published && formatTraceFields(published));
    return outbound.post({ ...post, headers: { ...post.headers, ...fields } });
  };
  if (!isTracing()) return send();
  // The URL's path and query are omitted because they often contain a secret.
  const { hostname, port, protocol } = post.url;
  const attributes = {
    "http.request.method": "POST",
    "server.address": hostname,
    "server.port": Number(port || (protocol === "https:" ? 443 : 80)),
  };
  return runInSpan("POST", { kind: SpanKind.CLIENT, attributes }, async (span) => {
    const answer = await send();
    span.setAttribute("http.response.status_code", answer.status);
    if (answer.status < 300) return answer;
    span.setAttribute("error.type", `${answer.status}`).setStatus({ code: SpanStatusCode.ERROR });
    return answer;
  });
}
