/** A post that continues the trace of its event, also where the server itself does not trace. */
import { SpanKind, SpanStatusCode } from "@opentelemetry/api";
import { activeTrace, readTrace, traceFields } from "../../ports/trace-context.ts";
import type { Carrier } from "../../ports/trace-context.ts";
import { inSpan, isTracing } from "../../ports/tracing.ts";
import type { Outbound, Post, PostAnswer } from "./webhook.ts";

export function tracedPost(outbound: Outbound, post: Post, meta: Carrier): Promise<PostAnswer> {
  const send = (): Promise<PostAnswer> => {
    // Read and written again: meta may hold what must not be in a header.
    const published = readTrace(meta);
    const fields = activeTrace() ?? (published && traceFields(published));
    return outbound.post({ ...post, headers: { ...post.headers, ...fields } });
  };
  if (!isTracing()) return send();
  // Not the whole URL: its path and query are often the secret.
  const { hostname, port, protocol } = post.url;
  const attributes = {
    "http.request.method": "POST",
    "server.address": hostname,
    "server.port": Number(port || (protocol === "https:" ? 443 : 80)),
  };
  return inSpan("POST", { kind: SpanKind.CLIENT, attributes }, async (span) => {
    const answer = await send();
    span.setAttribute("http.response.status_code", answer.status);
    if (answer.status < 300) return answer;
    span.setAttribute("error.type", `${answer.status}`).setStatus({ code: SpanStatusCode.ERROR });
    return answer;
  });
}
