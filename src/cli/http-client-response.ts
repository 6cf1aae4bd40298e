/** Wraps a response received by HttpClient. The body can be read once, with backpressure. */
import type { IncomingMessage } from "node:http";
import { pipeline } from "node:stream";
import type { Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { CronosError } from "../base/errors.ts";
import { ConnectionError, describeConnectionError } from "./connection-error.ts";

/**
 * The maximum length of a body or line that is read as text. The server's responses are several
 * times smaller.
 */
const TEXT_CHARS_MAX = 256 * 1024 * 1024;

interface BodyReadOptions {
  readonly shown: string;
  readonly signal: AbortSignal | undefined;
  readonly silenceMs: number;
}

export class HttpClientResponse {
  readonly message: IncomingMessage;
  readonly status: number;
  readonly ok: boolean;
  readonly #reading: BodyReadOptions;

  constructor(message: IncomingMessage, reading: BodyReadOptions) {
    this.message = message;
    this.status = message.statusCode ?? 0;
    this.ok = this.status >= 200 && this.status < 300;
    this.#reading = reading;
  }

  async text(): Promise<string> {
    let text = "";
    for await (const part of this.#parts<string>("utf8")) text = bounded(text + part);
    return text;
  }

  /** Yields batches of complete lines as they arrive. */
  async *lines(): AsyncGenerator<string[]> {
    let begun = "";
    for await (const part of this.#parts<string>("utf8")) {
      const lines = part.split("\n");
      lines[0] = begun + lines[0];
      begun = bounded(lines.pop() ?? "");
      if (lines.length > 0) yield lines;
    }
    if (begun !== "") yield [begun];
  }

  bytes(): AsyncGenerator<Buffer> {
    return this.#parts();
  }

  /**
   * Yields the chunks of the body. Throws ConnectionError or the signal's abort reason. The idle
   * timeout does not run while the caller processes a chunk.
   */
  async *#parts<Part>(encoding?: "utf8"): AsyncGenerator<Part> {
    const { message } = this;
    const { shown, signal, silenceMs } = this.#reading;
    const isPacked = message.headers["content-encoding"] === "gzip" && this.status !== 204;
    const body: Readable = isPacked ? pipeline(message, createGunzip(), () => {}) : message;
    const end = () => body.destroy(new Error(`nothing came for ${silenceMs / 1000} s`));
    const watch = () => (silenceMs > 0 ? setTimeout(end, silenceMs) : undefined);
    let timer = watch();
    try {
      for await (const part of encoding === undefined ? body : body.setEncoding(encoding)) {
        clearTimeout(timer);
        yield part as Part;
        timer = watch();
      }
    } catch (error) {
      signal?.throwIfAborted();
      throw new ConnectionError(
        `The connection to ${shown} is lost: ${describeConnectionError(error)}`,
        error,
      );
    } finally {
      clearTimeout(timer);
    }
  }
}

function bounded(text: string): string {
  if (text.length <= TEXT_CHARS_MAX) return text;
  const message = `The response exceeds ${TEXT_CHARS_MAX} characters: request less data`;
  throw new CronosError("LIMIT_EXCEEDED", message);
}

/** Extracts the message from a JSON error response in this server's or InfluxDB's format. */
export function extractErrorMessage(text: string): string {
  try {
    const { error } = JSON.parse(text) as {
      readonly error?: string | { readonly message: string };
    };
    return typeof error === "object" ? error.message : (error ?? text);
  } catch {
    return text.trim();
  }
}
