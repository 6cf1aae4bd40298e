/**
 * Creates a trace span for each request, following OpenTelemetry's conventions for HTTP servers.
 * The span records the route rather than the URL, which may contain ids, queries and passwords.
 */
import type { FastifyInstance } from "fastify";
import { startRequestSpan } from "../../ports/trace-context.ts";
import { endSpan, isTracing } from "../../ports/tracing.ts";

const knownMethods = /^(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS|TRACE|CONNECT)$/;

/** Adds the tracing hook. Call this before adding other hooks, so that the span covers them. */
export function traceRequests(server: FastifyInstance): void {
  if (!isTracing()) return;
  server.addHook("onRequest", (request, { raw: response }, done) => {
    const method = knownMethods.test(request.method) ? request.method : undefined;
    const route = request.routeOptions.url?.replaceAll(/:(\w+)/g, "{$1}");
    const attributes = {
      "http.request.method": method ?? "_OTHER",
      "http.route": route,
      "url.scheme": request.protocol,
      "network.protocol.version": request.raw.httpVersion,
      "client.address": request.ip,
    };
    const name = `${method ?? "HTTP"} ${route ?? ""}`.trimEnd();
    const { traceparent, tracestate } = request.headers;
    const { span, within } = startRequestSpan(name, { attributes }, { traceparent, tracestate });
    response.once("close", () => {
      // There is no status if the client disconnected before the response started.
      const status = response.headersSent ? response.statusCode : undefined;
      if (status !== undefined) span.setAttribute("http.response.status_code", status);
      endSpan(span, status !== undefined && status >= 500 ? String(status) : undefined);
    });
    within(done);
  });
}
