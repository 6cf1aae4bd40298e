/**
 * A span for each command of a connection, by OpenTelemetry's conventions for databases. It ends
 * when the reply may be sent, which is when all that the command saw or wrote is durable.
 *
 * RESP has no headers: only EVENT.PUBLISH has a parent, the `traceparent` of its META.
 */
import type { Span } from "@opentelemetry/api";
import { startRequest } from "../../ports/trace-context.ts";
import type { Carrier } from "../../ports/trace-context.ts";
import { endSpan, errorTypeOf, spanTime } from "../../ports/tracing.ts";
import type { RespClient } from "./command.ts";
import { dispatch } from "./dispatch.ts";
import type { Request } from "./dispatch.ts";
import type { ReplyWriter } from "./reply-writer.ts";
import { withSecondWord } from "./subcommands.ts";

/** Before the pairs of META: topic, id, two words for the time, payload, and the word itself. */
const META_FROM = 6;
/** Longer words are neither the name nor the value of a field of a trace context. */
const FIELD_BYTES_MAX = 512;

export class CommandSpans {
  readonly #reply: ReplyWriter;
  /** The kind of the error that the running command has written, such as WRONGTYPE. */
  #errorType: string | undefined;
  #heldSince: number | undefined;
  /** Commands that are done, and whose replies have not been sent. */
  #done: { readonly span: Span; readonly errorType: string | undefined }[] = [];

  constructor(reply: ReplyWriter) {
    const { onError } = reply;
    this.#reply = reply;
    reply.onError = (text) => {
      this.#errorType ??= /^[A-Z_]+(?= |$)/.exec(text)?.[0] ?? "ERR";
      onError?.(text);
    };
  }

  /** The next command has to wait before it begins. */
  held(): void {
    this.#heldSince = spanTime();
  }

  /** As dispatch(). */
  dispatch(client: RespClient, request: Request): void | Promise<void> {
    const { spec, args } = request;
    // What is no command may be a mistyped password.
    const operation = spec && withSecondWord(spec, args).name.toUpperCase().replace("|", " ");
    const options = { startTime: this.#heldSince ?? spanTime() };
    const sent = operation === "EVENT.PUBLISH" ? metaOf(args) : {};
    const { span, within } = startRequest(operation ?? "cronosdb", options, sent);
    this.#heldSince = this.#errorType = undefined;
    // Most are not sampled, and a SET takes so little that the rest would count.
    if (!span.isRecording()) return dispatch(client, request, this.#reply);
    span.setAttributes({
      "db.system.name": "cronosdb",
      "db.operation.name": operation,
      "db.namespace": client.session.namespaceName,
      "network.protocol.name": "resp",
      "client.address": client.remoteAddress.replace(/:\d+$/, ""),
    });
    const running = within(() => dispatch(client, request, this.#reply));
    const done = (): void => void this.#done.push({ span, errorType: this.#errorType });
    return running === undefined ? done() : running.then(done);
  }

  /** The replies so far are sent now, or when `settled` says so. */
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

/** The pairs of META go on to the end of the command. */
function metaOf(args: readonly Buffer[]): Carrier {
  const textAt = (at: number): string => args[at]?.toString("latin1", 0, FIELD_BYTES_MAX) ?? "";
  const meta: { traceparent?: string; tracestate?: string } = {};
  for (let at = args.length - 2; at >= META_FROM; at -= 2) {
    const name = textAt(at);
    if (name === "traceparent" || name === "tracestate") meta[name] ??= textAt(at + 1);
  }
  return meta;
}
