/** Converts the requests and the results of PromQL queries to and from their messages. */
import type { PromqlBackendQuery, PromqlPart } from "../../../engine/series/promql/promql-parts.ts";
import type { QueryPromqlPartMessage, QueryPromqlRequest } from "./series-types.ts";

export function promqlQueryToMessage({ range, ...rest }: PromqlBackendQuery): QueryPromqlRequest {
  if (range === undefined) return { ...rest, range: null };
  return { ...rest, range: { start: range.start, end: range.end, step_ms: range.stepMs } };
}

export function promqlQueryFromMessage(message: QueryPromqlRequest): PromqlBackendQuery {
  const { text, database, policy, range: given } = message;
  const range = given ? { start: given.start, end: given.end, stepMs: given.step_ms } : undefined;
  return { text, database, policy, range };
}

export function promqlPartToMessage(part: PromqlPart): QueryPromqlPartMessage {
  const series = part.series.map(({ labels, times, values, isContinuation }) => {
    return { labels: labels.flat(), times, values, is_continuation: isContinuation };
  });
  return { series, warnings: part.warnings };
}

export function promqlPartFromMessage(message: QueryPromqlPartMessage): PromqlPart {
  const series = message.series.map(({ labels: texts, times, values, is_continuation }) => {
    const labels = texts.flatMap((name, at) =>
      at % 2 === 0 ? [[name, texts[at + 1] ?? ""] as const] : [],
    );
    return { labels, times, values, isContinuation: is_continuation };
  });
  return { series, warnings: message.warnings };
}
