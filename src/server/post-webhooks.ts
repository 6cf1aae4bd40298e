/**
 * Posts webhooks to the hosts that the operator allows. Users choose the URLs, so a host that
 * matches only a wildcard must resolve to a public address; otherwise users could reach the
 * server's private network (SSRF). The check applies to the address that is actually connected to,
 * because DNS results can change. Redirects are not followed.
 */
import { lookup } from "node:dns";
import { Agent as HttpAgent, request as httpRequest } from "node:http";
import type { IncomingMessage } from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import { BlockList, isIP } from "node:net";
import type { LookupFunction } from "node:net";
import { CronosError } from "../base/errors.ts";
import { productVersion } from "../base/product-version.ts";
import type {
  WebhookSender,
  WebhookHttpRequest,
  WebhookHttpResponse,
} from "../engine/webhooks/webhook.ts";
import { CleanupQueue } from "../ports/cleanup-queue.ts";
import type { Clock } from "../ports/clock.ts";
import { findAllowedHost } from "./config/allowed-hosts.ts";
import type { AllowedHost } from "./config/allowed-hosts.ts";
import { describeNetworkError } from "./send-points.ts";

const TEXT_BYTES_MAX = 200;
/** The maximum response body to read. The connection of a longer response is closed. */
const BODY_BYTES_MAX = 64 * 1024;
/**
 * The keep-alive timeout. It is below the 5 s after which many servers close an idle connection.
 */
const IDLE_MS = 4000;
/**
 * The responses, errors and timeouts that are handled in one slice. The requests to one host often
 * end together, and most of the work follows in callbacks, so a slice is limited by count.
 */
export const ENDINGS_PER_SLICE = 32;

/** The non-public addresses: IANA's special-purpose ranges, and IPv6 ranges that embed IPv4. */
const notPublic = new BlockList();
for (const range of (
  "0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 192.0.0.0/24 " +
  "192.168.0.0/16 198.18.0.0/15 224.0.0.0/3 ::/96 64:ff9b::/32 2001::/32 2002::/16 fc00::/7 " +
  "fe80::/9 ff00::/8"
).split(" ")) {
  const [address = "", bits] = range.split("/");
  notPublic.addSubnet(address, Number(bits), familyOf(address));
}

export function isPublicAddress(address: string): boolean {
  return !notPublic.check(address, familyOf(address));
}

/** Creates the HTTP client for webhooks. Tests can replace the DNS lookup with `resolve`. */
export function createWebhookSender(
  hosts: readonly AllowedHost[],
  clock: Clock,
  resolve: typeof lookup = lookup,
): WebhookSender {
  const agentsWith = (options: { readonly lookup?: LookupFunction }) => {
    const kept = { keepAlive: true, timeout: IDLE_MS, ...options };
    return { http: new HttpAgent(kept), https: new HttpsAgent(kept) };
  };
  const endings = new CleanupQueue(clock, {
    operation: "ending webhook requests",
    costMax: ENDINGS_PER_SLICE,
  });
  const named = agentsWith({});
  const guarded = agentsWith({ lookup: publicOnly(resolve) });
  const isNamed = (url: URL): boolean => findAllowedHost(hosts, url)?.name === url.hostname;
  const refusalOf = (url: URL): string | undefined => {
    const address = url.hostname.replaceAll(/[[\]]/g, "");
    if (findAllowedHost(hosts, url) === undefined) return `${url.host} is not in --webhook-hosts`;
    const isInside = !isNamed(url) && isIP(address) !== 0 && !isPublicAddress(address);
    return isInside ? privateAddressMessage(url.hostname) : undefined;
  };
  return {
    refusalOf,
    async post(post) {
      const refusal = refusalOf(post.url);
      if (refusal !== undefined) throw new CronosError("PERMISSION_DENIED", refusal);
      const agents = isNamed(post.url) ? named : guarded;
      const agent = post.url.protocol === "https:" ? agents.https : agents.http;
      return send(post, agent, { clock, endings }).catch((error: unknown) => {
        throw new CronosError("UNAVAILABLE", `No answer: ${describeNetworkError(error)}`, {
          cause: error,
        });
      });
    },
  };
}

function publicOnly(resolve: typeof lookup): LookupFunction {
  return (name, options, answer) => {
    resolve(name, { ...options, all: true }, (error, addresses) => {
      const [first] = error === null ? addresses : [];
      if (first === undefined) answer(error ?? new Error("unknown host"), "");
      else if (!addresses.every(({ address }) => isPublicAddress(address)))
        answer(new Error(privateAddressMessage(name)), "");
      else if (options.all === true) answer(null, addresses);
      else answer(null, first.address, first.family);
    });
  };
}

function privateAddressMessage(host: string): string {
  return `${host} is no public address: --webhook-hosts must name it without a wildcard`;
}

function familyOf(address: string): "ipv4" | "ipv6" {
  return address.includes(":") ? "ipv6" : "ipv4";
}

async function send(
  post: WebhookHttpRequest,
  agent: HttpAgent,
  { clock, endings }: { readonly clock: Clock; readonly endings: CleanupQueue },
): Promise<WebhookHttpResponse> {
  const { url, body, timeoutMs, signal } = post;
  const headers = {
    ...post.headers,
    "content-type": "application/json",
    "content-length": body.length,
    "user-agent": `CronosDB/${productVersion}`,
  };
  signal.throwIfAborted();
  const options = { method: "POST", headers, agent };
  const request = (url.protocol === "https:" ? httpsRequest : httpRequest)(url, options);
  let hasResponse = false;
  let interruption: Error | undefined;
  const interrupt = (reason: string): void => {
    if (!hasResponse) request.destroy((interruption ??= new Error(reason)));
  };
  const timer = clock.after(timeoutMs, () => {
    endings.add(() => interrupt(`timed out after ${timeoutMs} ms`));
  });
  // Node's `signal` option adds many listeners to each request.
  const abort = (): void => interrupt("aborted");
  signal.addEventListener("abort", abort);
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request.on("error", (error) => endings.add(() => reject(error)));
      // Without this listener, Node closes the request with neither a response nor an error.
      request.on("upgrade", (_response, socket) => {
        socket.destroy();
        reject(new Error("the receiver switched protocols"));
      });
      request.on("response", resolve).end(body);
    });
    const { statusCode: status = 0, headers: responseHeaders } = response;
    const resultBytesMax = status >= 200 && status < 300 ? post.resultBytesMax : undefined;
    const reading = readBody(response, resultBytesMax ?? BODY_BYTES_MAX);
    // A body that is still arriving does not wait, because the wait would count toward the timeout.
    if (response.complete) {
      hasResponse = true;
      response.pause();
      endings.add(() => response.resume());
    }
    const { bytes, error } = await reading;
    if (resultBytesMax === undefined) {
      // Only the status matters, so the body may be incomplete.
      const text = bytes.toString("utf8", 0, TEXT_BYTES_MAX);
      return { status, text, retryAfter: responseHeaders["retry-after"] };
    }
    // Node reports an interrupted body as a closed connection, or as complete if it has no length.
    const failure = interruption ?? error;
    if (failure !== undefined) throw failure;
    return { status, text: "", retryAfter: undefined, body: bytes };
  } finally {
    hasResponse = true;
    timer.cancel();
    signal.removeEventListener("abort", abort);
  }
}

/**
 * Reads until the body ends, fails or exceeds `bytesMax`. It uses events, because an async iterator
 * costs more than parsing a short response.
 */
function readBody(
  response: IncomingMessage,
  bytesMax: number,
): Promise<{ readonly bytes: Buffer; readonly error: Error | undefined }> {
  return new Promise((resolve) => {
    const parts: Buffer[] = [];
    let length = 0;
    const end = (error?: Error): void => resolve({ bytes: Buffer.concat(parts), error });
    response.on("end", end).on("error", end);
    response.on("data", (part: Buffer) => {
      parts.push(part);
      length += part.length;
      if (length <= bytesMax) return;
      end();
      response.destroy();
    });
  });
}
