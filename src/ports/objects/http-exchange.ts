/**
 * One HTTP request with a buffered response. It uses node:http, because fetch() copies each body and
 * has no timeout for a stalled upload.
 */
import { request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import type { IncomingHttpHeaders } from "node:http";
import type { CancelSignal } from "../../base/cancellation.ts";
import { OBJECT_BYTES_MAX } from "./object-store.ts";

export interface HttpRequest {
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | undefined;
  /** The request fails if no byte moves for this long. */
  readonly idleMs: number;
  readonly signal: CancelSignal;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export function exchange(request: HttpRequest): Promise<HttpResponse> {
  const { method, url, headers, body, idleMs, signal } = request;
  signal.throwIfAborted();
  const send = url.protocol === "https:" ? httpsRequest : httpRequest;
  const outgoing = send(url, { method, headers, timeout: idleMs });
  const abort = (): void => void outgoing.destroy(new Error("the request was cancelled"));
  signal.addEventListener("abort", abort);
  return new Promise<HttpResponse>((resolve, reject) => {
    outgoing.on("error", reject);
    outgoing.on("timeout", () => outgoing.destroy(new Error(`no response for ${idleMs / 1000} s`)));
    outgoing.on("response", (incoming) => {
      const status = incoming.statusCode ?? 0;
      // MinIO closes the connection after it has refused an upload, but does not announce that.
      if (body !== undefined && status >= 300) outgoing.shouldKeepAlive = false;
      const chunks: Buffer[] = [];
      let bytes = 0;
      incoming.on("data", (chunk: Buffer) => {
        chunks.push(chunk);
        if ((bytes += chunk.length) <= OBJECT_BYTES_MAX) return;
        outgoing.destroy(new Error(`the response has more than ${OBJECT_BYTES_MAX} bytes`));
      });
      incoming.on("error", reject);
      incoming.on("end", () => {
        // The store may answer before it has read the body, which the caller may now reuse.
        if (!outgoing.writableFinished) outgoing.destroy();
        resolve({ status, headers: incoming.headers, body: Buffer.concat(chunks) });
      });
    });
    outgoing.end(body);
  }).finally(() => signal.removeEventListener("abort", abort));
}
