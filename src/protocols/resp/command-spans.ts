/**
 * Creates a trace span for each command of a connection, following OpenTelemetry's database
 * conventions. A span ends when the reply can be sent, which is when everything that the command
 * read or wrote is durable.
 *
 * RESP has no headers, so only EVENT.PUBLISH can have a parent span: the `traceparent` in its META.
 */
import type { Span } from "@opentelemetry/api";
import { startRequestSpan } from "../../ports/trace-context.ts";
import type { TraceCarrier } from "../../ports/trace-context.ts";
import { endSpan, errorTypeOf, spanTimestampNow } from "../../ports/tracing.ts";
import type { RespClient } from "./command.ts";
import { dispatchRespCommand } from "./dispatch.ts";
import type { RespRequest } from "./dispatch.ts";
import type { ReplyWriter } from "./reply-writer.ts";
import { resolveSubcommand } from "./subcommands.ts";

/**
 * The first possible index of a META pair: after topic, id, two time arguments, payload and META.
 */
const META_FROM = 6;
/** The maximum length of a field name or value in a trace context. */
const FIELD_BYTES_MAX = 512;

export class CommandTracer {
  readonly #reply: ReplyWriter;
  /** The kind of the error that the running command has written, such as WRONGTYPE. */
  #errorType: string | undefined;
  #heldSince: number | undefined;
  /** The spans of completed commands whose replies have not been sent yet. */
  #done: { readonly span: Span; readonly errorType: string | undefined }[] = [];

  constructor(reply: ReplyWriter) {
    const { onError } = reply;
    this.#reply = reply;
    reply.onError = (text) => {
      this.#errorType ??= /^[A-Z_]+(?= |$)/.exec(text)?.[0] ?? "ERR";
      onError?.(text);
    };
  }

  /** Records that the next command has started to wait, so that its span includes the wait. */
  markWaiting(): void {
    this.#heldSince = spanTimestampNow();
  }

  /** Dispatches a request inside a new span. */
  dispatch(client: RespClient, request: RespRequest): void | Promise<void> {
    const { spec, args } = request;
    // The name of an unknown command is not recorded, because it may be a mistyped password.
    const operation = spec && resolveSubcommand(spec, args).name.toUpperCase().replace("|", " ");
    const options = { startTime: this.#heldSince ?? spanTimestampNow() };
    const sent = operation === "EVENT.PUBLISH" ? metaOf(args) : {};
    const { span, within } = startRequestSpan(operation ?? "cronosdb", options, sent);
    this.#heldSince = this.#errorType = undefined;
    // Skip the remaining tracing work if the span is not sampled, as most are not. It would
    // noticeably slow down a SET.
    if (!span.isRecording()) return dispatchRespCommand(client, request, this.#reply);
    span.setAttributes({
      "db.system.name": "cronosdb",
      "db.operation.name": operation,
      "db.namespace": client.session.namespaceName,
      "network.protocol.name": "resp",
      "client.address": client.remoteAddress.replace(/:\d+$/, ""),
    });
    const running = within(() => dispatchRespCommand(client, request, this.#reply));
    const done = (): void => void this.#done.push({ span, errorType: this.#errorType });
    return running === undefined ? done() : running.then(done);
  }

  /** Ends the spans of completed commands, after waiting for `settled` if it is given. */
  end(settled?: Promise<void>): void {
    if (this.#done.length === 0) return;
    const done = this.#done;
    this.#done = [];
    const end = (lost?: string): void => {
      for (const { span, errorType } of done) endSpan(span, errorType ?? lost);
    };
    if (settled === undefined) end();
    else
      settled.then(
        () => end(),
        (error: unknown) => end(errorTypeOf(error)),
      );
  }
}

/** Extracts the trace context from the META pairs, which are the last arguments of the command. */
function metaOf(args: readonly Buffer[]): TraceCarrier {
  const textAt = (at: number): string => args[at]?.toString("latin1", 0, FIELD_BYTES_MAX) ?? "";
  const meta: { traceparent?: string; tracestate?: string } = {};
  for (let at = args.length - 2; at >= META_FROM; at -= 2) {
    const name = textAt(at);
    if (name === "traceparent" || name === "tracestate") meta[name] ??= textAt(at + 1);
  }
  return meta;
}
